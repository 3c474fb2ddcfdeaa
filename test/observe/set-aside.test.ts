import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, it } from 'vitest'
import { runProcess } from '../../src/machine/process.js'
import { listSetAsideFiles } from '../../src/observe/set-aside.js'

it('lists what quorate has set aside, and no data that is in use or belongs to somebody else', async () => {
  const root = mkdtempSync(join(tmpdir(), 'quorate-aside-'))
  const kindsByPath = {
    '/etc/haproxy/haproxy.cfg.before-quorate': 'original',
    '/etc/kubernetes/pki/keys.yaml.before-restore-20260101T000000': 'files',
    '/var/lib/etcd/before-join-20260101T000000Z-abcd/': 'etcd',
    '/var/lib/etcd/before-recovery/': 'etcd',
    '/var/lib/etcd/before-restore-20260101T000000/': 'etcd',
    '/var/lib/quorate/set-aside/20260101T000000Z/': 'files',
  }

  for (const path of [
    ...Object.keys(kindsByPath),
    '/var/lib/etcd/member/',
    '/var/lib/etcd/before-my-upgrade/',
  ]) {
    const file = join(root, path.replace(/\/$/, '/content'))
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, 'x')
  }

  const items = await listSetAsideFiles(
    { name: 'm', sh: (stdin: string) => runProcess(['sh'], { stdin }) },
    root,
  )
  rmSync(root, { recursive: true })

  expect(items.map(({ path, kind }) => `${path.slice(root.length)} ${kind}`).sort()).toEqual(
    Object.entries(kindsByPath).map(([path, kind]) => `${path.replace(/\/$/, '')} ${kind}`),
  )
})
