import { readFileSync, writeFileSync } from 'node:fs'
import { expect, it, vi } from 'vitest'
import { parseDocument } from 'yaml'
import { testExampleInLab, waitOptions } from '../../support/plugins/in-a-lab.js'
import { ensurePlugin } from '../../support/plugins/plugins.js'

const readKernelSettings = () =>
  ['unprivileged_bpf_disabled', 'timer_migration'].map((name) =>
    readFileSync(`/proc/sys/kernel/${name}`, 'utf8'),
  )

const before = readKernelSettings()

const { name, file, ok, down, write, kubectl, pods, queryHostname, expectWorking } =
  await testExampleInLab(await ensurePlugin('cilium'))

const expectDenied = async (): Promise<void> => {
  const policy = {
    apiVersion: 'networking.k8s.io/v1',
    kind: 'NetworkPolicy',
    metadata: { name: 'deny' },
    spec: { podSelector: {} },
  }

  const [source, target] = await pods()
  await kubectl('create', '-f', write('deny', JSON.stringify(policy)))
  await vi.waitFor(
    async () => expect(await queryHostname(source, target.address, 8080)).toBeUndefined(),
    waitOptions,
  )
  await kubectl('delete', 'networkpolicy', 'deny')

  await expectWorking()
}

it('enforces a NetworkPolicy', expectDenied)

it('switches to the hardened profile', async () => {
  const doc = parseDocument(readFileSync(file, 'utf8'))
  doc.setIn(['spec', 'security'], { profile: 'hardened' })
  writeFileSync(file, String(doc))
  await ok('up', file)
  await kubectl('-n', 'kube-system', 'rollout', 'restart', 'daemonset/cilium')
  await kubectl('-n', 'kube-system', 'rollout', 'status', 'daemonset/cilium', '--timeout=300s')

  await expectWorking()
  await expectDenied()
})

it('is removed without a trace, and has not changed the kernel of this computer', async () => {
  await down(name)
  expect(readKernelSettings()).toEqual(before)
})
