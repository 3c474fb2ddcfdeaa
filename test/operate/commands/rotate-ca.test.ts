import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { splitPemBlocks } from '../../../src/base/pem.js'
import { findSignedByOldCAs } from '../../../src/operate/commands/rotate-ca.js'
import { openPki } from '../../../src/pki/pki.js'
import { beginRotation, enterPhase } from '../../../src/pki/rotation.js'
import { named, stacked } from '../../render/support/clusters.js'

it('ends a rotation when no certificate of the previous CA is left, in whatever order a worker trusts both', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'quorate-rotate-'))
  const pki = join(dir, 'pki')

  const listCertificates = async () => {
    const cluster = stacked()
    const files = await (await openPki(pki)).filesFor(cluster, named(cluster, 'w-1'))

    // A file with two CAs, as if each were the first.
    return files.flatMap(({ path, content }) =>
      path.endsWith('.crt') ? splitPemBlocks(String(content)).map((pem) => ({ path, pem })) : [],
    )
  }

  await openPki(pki)
  const rotation = await beginRotation(pki, ['ca'])
  await enterPhase(pki, rotation, 'trust', Date.now())
  expect(findSignedByOldCAs(await listCertificates(), rotation)).toEqual([
    '/var/lib/kubelet/pki/kubelet.crt',
  ])

  await enterPhase(pki, rotation, 'issue', Date.now())
  expect(findSignedByOldCAs(await listCertificates(), rotation)).toEqual([])

  await rm(dir, { recursive: true, force: true })
})
