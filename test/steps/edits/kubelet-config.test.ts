import { expect, it } from 'vitest'
import { kubeletConfigPath as path } from '../../../src/render/worker-kubelet.js'
import { findDifferentFiles } from '../../../src/steps/edits/managed-files.js'

const decide = async (content: string) => {
  const read = async (filePath: string) =>
    filePath === path ? 'maxPods: 200 # more\nport: 1\n' : 'port: 1\n'
  const facts = { machine: 'w-1', reachable: true, files: { [path]: 'other' } }
  const [decision] = await findDifferentFiles({ fleet: { machine: () => ({ read }) } }, facts, [
    { path, content },
  ])

  return decision
}

it("names the field for an edit of a worker's kubelet", async () => {
  expect(await decide('port: 1\nmaxPods: 150\n')).toMatchObject({
    edit: { field: 'spec.kubelet.config', kept: false },
  })
})

it('needs no --overwrite when the cluster file has the same setting', async () => {
  const decision = await decide('port: 1\nmaxPods: 200\n')

  expect(decision).toMatchObject({ action: 'write', setAside: true })
  expect(decision).not.toHaveProperty('edit')
})
