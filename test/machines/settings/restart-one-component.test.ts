// A change of one component restarts it while the others on its machine keep running.
import { describe, expect, it } from 'vitest'
import { clusters, machine } from '../../support/lab/clusters.js'
import { inOrder } from '../../support/lab/in-order.js'

const lab = clusters('t-single-1', 't-single-3')

describe.each([1, 3])('with %i control planes', (count) => {
  inOrder()

  const name = `t-single-${count}`
  const machines = [1, 2, 3]
    .slice(0, count)
    .map((n) => machine(`cp-${n}`, 20 + n, ['control-plane', 'etcd', 'balancer', 'worker']))
  const spec = { machines, etcd: {}, controlPlane: { extraArgs: {} } }
  const file = lab.file(name, spec)

  const runOnAll = (script) => Promise.all(machines.map((host) => lab.ssh(file, host.name, script)))

  it('the cluster starts', () => lab.upTwice(file))

  it.each([
    ['etcd', 'auto-compaction-retention', '8h', spec.etcd, 'extraArgs'],
    ['kube-apiserver', 'event-ttl', '2h', spec.controlPlane.extraArgs, 'apiServer'],
    [
      'kube-controller-manager',
      'terminated-pod-gc-threshold',
      '500',
      spec.controlPlane.extraArgs,
      'controllerManager',
    ],
    ['kube-scheduler', 'v', '1', spec.controlPlane.extraArgs, 'scheduler'],
  ])('a flag of %s takes effect', async (component, flag, value, parent, field) => {
    parent[field] = { [flag]: value }
    await lab.ok(['up', lab.file(name, spec)])

    for (const args of await runOnAll(`ps -ww -o args= -p $(pidof ${component})`)) {
      expect(args).toContain(`--${flag}=${value}`)
    }

    await lab.kubectl(file, 'create', 'configmap', `after-${component}`)
  })

  it('a setting of the kubelet takes effect', async () => {
    spec.kubelet = { config: { maxPods: 99 } }
    await lab.upTwice(lab.file(name, spec))

    const { out } = await lab.kubectl(
      file,
      'get',
      'nodes',
      '-o',
      'jsonpath={.items[*].status.capacity.pods}',
    )

    expect(out.split(' ')).toEqual(machines.map(() => '99'))
  })

  it('a flag with which etcd does not start is rolled back', async () => {
    const etcd = { extraArgs: { ...spec.etcd.extraArgs, 'auto-compaction-retention': 'soon' } }
    const { exit, err } = await lab.run(['up', lab.file(name, { ...spec, etcd })])

    expect([exit, err]).toEqual([1, expect.stringMatching(/Q4352.*etcd/s)])
    await expect
      .poll(() => lab.kubectl(file, 'create', 'configmap', 'after-rollback'))
      .toMatchObject({ exit: 0 })

    await lab.down(name)
  })
})
