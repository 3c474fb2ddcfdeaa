import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { adoptCAs, caFileNames } from '../../src/pki/cas.js'
import { openPki } from '../../src/pki/pki.js'
import { exportLeaves, importLeaves } from '../../src/pki/share-leaves.js'
import { named, stacked } from '../render/support/clusters.js'

const root = mkdtempSync(join(tmpdir(), 'quorate-leaves-'))
afterAll(() => rmSync(root, { recursive: true, force: true }))

it('gives another operator the same files for every machine, without the credentials of the first', async () => {
  const [first, second] = [join(root, '1'), join(root, '2')]
  const cluster = stacked()
  const pki = await openPki(first)
  await pki.adminTls()

  const files = await pki.filesFor(cluster, named(cluster, 'cp-1'))
  const text = await exportLeaves(first)
  expect(text).not.toContain('operator/')

  const ca = (name: string): string =>
    String(files.find((file) => file.path === `/etc/kubernetes/pki/${name}`)?.content)

  await adoptCAs(second, Object.fromEntries(caFileNames.map((name) => [name, ca(name)])))
  await importLeaves(second, text)
  expect(await (await openPki(second)).filesFor(cluster, named(cluster, 'cp-1'))).toEqual(files)
})

it('writes nothing outside its directory', async () => {
  await expect(importLeaves(root, JSON.stringify({ '../../evil/x': '' }))).rejects.toThrow(
    SyntaxError,
  )
})
