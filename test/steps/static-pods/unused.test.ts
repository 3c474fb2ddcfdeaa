import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { guestScript } from '../../../src/machine/guest-script.js'
import { runProcess } from '../../../src/machine/process.js'

it("files of previous settings are removed, but not the user's, nor those that a pod still mounts", async () => {
  const root = mkdtempSync(join(tmpdir(), 'quorate-parts-'))
  onTestFinished(() => rmSync(root, { recursive: true }))

  const desired = ['files/new', 'mounted/api-2/new', 'patches/api-quorate-files.yaml']
  const filesToKeep = [
    ...desired,
    'files/owners',
    'patches/api-mine.yaml',
    'mounted/scheduler-1/config',
    'manifests/scheduler.yaml',
  ]

  const filesToRemove = [
    'files/keys',
    'mounted/api-1/keys',
    'patches/etcd-quorate-disk.yaml',
    `records${root}/patches/etcd-quorate-disk.yaml`,
    'marker',
  ]

  for (const name of [...filesToKeep, ...filesToRemove]) {
    mkdirSync(dirname(join(root, name)), { recursive: true })
    writeFileSync(join(root, name), `path: ${root}/mounted/scheduler-1\n`)
  }

  const paths = ['patches', 'files', 'mounted', 'manifests', 'records', 'marker'].map((name) => [
    name,
    join(root, name),
  ])

  const parameters = {
    ...Object.fromEntries(paths),
    mark: '-quorate-',
    wanted: desired.map((name) => join(root, name)).join('\n'),
  }

  await runProcess(['sh', '-c', guestScript('steps/remove-unused-parts.sh', parameters)])

  const remainingFiles = readdirSync(root, { recursive: true })
  expect(
    [...filesToKeep, ...filesToRemove].filter((name) => remainingFiles.includes(name)),
  ).toEqual(filesToKeep)
})
