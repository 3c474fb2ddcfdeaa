import { beforeEach, describe, expect, it } from 'vitest'
import { hintContext } from '../../../src/model/hint-context.js'
import { problem, problemError } from '../../../src/model/problem.js'
import { explainFailedChecks, explainStepError } from '../../../src/steps/diagnosis/explain.js'
import { trackSuspects } from '../../../src/steps/diagnosis/watch-suspects.js'
import { createEditedCluster } from './support/edited-cluster.js'
import { crashingPod, crashingService, lines, runningService } from './support/outputs.js'

const haproxyFile = '/etc/haproxy/haproxy.cfg'
const haproxyDropIn = '/etc/systemd/system/haproxy.service.d/quorate.conf'
const keepalivedFile = '/etc/keepalived/keepalived.conf'
const kubeletFile = '/var/lib/kubelet/config.yaml'
const containerdFile = '/etc/containerd/config.toml'
const manifest = (name) => `/etc/kubernetes/manifests/${name}.yaml`

const runningPod = (name) => `component ${name}\nprocess 7 S 500`
const node = [runningService('containerd'), runningService('kubelet')]
const controlPlane = [...node, ...['etcd', 'kube-apiserver', 'kube-scheduler'].map(runningPod)]
const balancer = [runningService('haproxy'), runningService('keepalived')]
const deafBalancer = [runningService('haproxy'), 'unresponsive', runningService('keepalived')]

const fail = (id, machines = [], data = {}) => ({
  id,
  verdict: 'False',
  machine: machines[0],
  machines,
  problem: problem('component-failing', data),
})

/** Returns the diagnosis of the first check. */
const explain = async (checks, machines, options = {}) => {
  const [result] = await explainFailedChecks(createEditedCluster(machines, options), checks)
  return result.problem.diagnosis
}

const listRestored = (diagnosis) =>
  [...(diagnosis?.hint ?? '').matchAll(/ (\S+) -- .*?--backup=numbered (\S+)/g)].map(
    ([, machine, path]) => `${machine} ${path}`,
  )

beforeEach(() => {
  Object.assign(hintContext, { place: 'hosts', file: 'prod.yaml' })
})

describe('a component that runs with an edited file', () => {
  it('is named on all balancers, although the check is about the virtual IP', async () => {
    const state = { facts: deafBalancer, edits: { [haproxyFile]: 'a', [keepalivedFile]: 'b' } }
    const diagnosis = await explain(
      [fail('virtual-ip/one-holder', ['lb-1'])],
      { 'lb-1': state, 'lb-2': state },
      { hasApi: false },
    )

    expect(diagnosis.causes[0].text).toBe(
      `haproxy does not work, and somebody has edited ${haproxyFile}`,
    )
    expect(listRestored(diagnosis)).toEqual([`lb-1 ${haproxyFile}`, `lb-2 ${haproxyFile}`])
    expect(diagnosis.hint).toMatch(/set-aside.* && quorate apply prod.yaml$/)
  })

  it.each([
    [fail('virtual-ip/standby', ['lb-1']), balancer, keepalivedFile, haproxyFile],
    [
      fail('virtual-ip/standby', ['lb-1']),
      balancer,
      '/usr/local/libexec/quorate/proxy-health-check',
      haproxyFile,
    ],
    [fail('balancer/backends', ['cp-2'], { name: 'lb-1' }), balancer, haproxyFile, keepalivedFile],
    [fail('etcd/members', ['cp-1']), controlPlane, manifest('etcd'), kubeletFile],
    [fail('control-plane/ready', ['cp-1']), controlPlane, manifest('kube-apiserver'), kubeletFile],
    [fail('leases/scheduler'), controlPlane, manifest('kube-scheduler'), manifest('etcd')],
    [fail('nodes/ready', ['cp-1']), controlPlane, kubeletFile, manifest('etcd')],
    [fail('nodes/ready', ['cp-1']), controlPlane, containerdFile, manifest('etcd')],
  ])('explains $id, and a newer edit of another one stays', async (check, facts, path, other) => {
    const machine = facts === controlPlane ? 'cp-1' : 'lb-1'
    const edits = { [path]: 'a', [other]: 'b' }
    const diagnosis = await explain([check], { [machine]: { facts, edits } })

    expect(listRestored(diagnosis)).toEqual([`${machine} ${path}`])
  })

  it('explains why the configurations of the balancers differ', async () => {
    const diagnosis = await explain(
      [fail('balancer/same-config', ['lb-1']), fail('virtual-ip/standby', ['lb-2'])],
      { 'lb-2': { facts: deafBalancer, edits: { [haproxyFile]: 'a' } } },
    )

    expect(listRestored(diagnosis)).toEqual([`lb-2 ${haproxyFile}`])
  })

  it('gets back only the file that changed last', async () => {
    const edits = { [haproxyDropIn]: 'Nice=1', [haproxyFile]: 'a' }
    const diagnosis = await explain([fail('endpoint/answers')], {
      'lb-1': { facts: balancer, edits },
      'lb-2': { facts: balancer, edits: { [keepalivedFile]: 'router_id mine' } },
    })

    expect(listRestored(diagnosis)).toEqual([`lb-1 ${haproxyFile}`])
  })

  it('is etcd, and not the API server, while there is no quorum', async () => {
    const edits = { [manifest('etcd')]: 'a', [manifest('kube-apiserver')]: 'b' }
    const diagnosis = await explain(
      [fail('control-plane/ready', ['cp-1'], { component: 'kube-apiserver' })],
      { 'cp-1': { facts: controlPlane, edits } },
      { hasQuorum: false },
    )

    expect(listRestored(diagnosis)).toEqual([`cp-1 ${manifest('etcd')}`])
  })

  it('needs only apply for a file that was deleted', async () => {
    const diagnosis = await explain([fail('virtual-ip/standby', ['lb-1'])], {
      'lb-1': { facts: [...deafBalancer, `missing ${haproxyFile}`] },
    })

    expect(diagnosis.causes[0].text).toContain(`${haproxyFile} is missing`)
    expect(diagnosis.hint).toBe('quorate apply prod.yaml')
  })

  it('is named when a step has waited for it', async () => {
    const ctx = createEditedCluster({ 'w-1': { facts: node, edits: { [kubeletFile]: 'a' } } })
    const error = await explainStepError(ctx, 'w-1', problemError('node-not-back'))

    expect(listRestored(error.problem.diagnosis)).toEqual([`w-1 ${kubeletFile}`])
  })
})

describe('an edit is not blamed', () => {
  const standby = [fail('virtual-ip/standby', ['lb-1'])]
  const keepalivedEdit = { [keepalivedFile]: 'a' }
  const editedNode = { 'w-1': { facts: node, edits: { [kubeletFile]: 'a' } } }

  it.each([
    ['if it is a comment', standby, { facts: balancer, edits: { [keepalivedFile]: '# mine' } }],
    ['if the proxy fails without one', standby, { facts: deafBalancer, edits: keepalivedEdit }],
    [
      'on a machine that is cut off',
      standby,
      { facts: [...balancer, 'cut-off'], edits: keepalivedEdit },
    ],
    [
      'if the configurations only differ',
      [fail('balancer/same-config', ['lb-1'])],
      { facts: deafBalancer, edits: { [haproxyFile]: 'a' } },
    ],
    [
      'for a check that does not test its component',
      [fail('machines/clocks', ['lb-1'])],
      { facts: deafBalancer, edits: { [haproxyFile]: 'a' } },
    ],
  ])('%s', async (_, checks, state) => {
    expect(await explain(checks, { 'lb-1': state })).toBeUndefined()
  })

  it('for a quorum that lacks another balancer', async () => {
    const checks = [fail('virtual-ip/quorum', ['lb-1'])]
    const edited = { 'lb-1': { facts: balancer, edits: keepalivedEdit } }

    expect(await explain(checks, edited)).toBeDefined()
    expect(await explain(checks, { ...edited, 'lb-2': { facts: [], isOff: true } })).toBeUndefined()
  })

  it('while something that the component needs is down', async () => {
    const notReady = fail('nodes/ready', ['w-1'])
    expect(await explain([notReady, fail('endpoint/answers')], editedNode)).toBeUndefined()
    expect(await explain([notReady], editedNode, { hasApi: false })).toBeUndefined()
  })

  it.each([
    ['a service that was stopped', 'component kubelet.service\nunit loaded inactive 0 '],
    ['a pod that was killed', 'component etcd\nrestarts 3\nexit 9990 - error '],
    ['an image that was deleted', 'component etcd\nerror Error syncing pod: ErrImageNeverPull'],
  ])('for %s', async (_, failure) => {
    const facts = [failure, ...node]
    const edits = { [kubeletFile]: 'maxPods: 50', [manifest('etcd')]: '- --log-level=warn' }
    const { hint } = await explain([fail('etcd/members', ['cp-1'])], { 'cp-1': { facts, edits } })

    expect(hint).toBe('quorate apply prod.yaml')
  })
})

describe('a component that is down', () => {
  const noRuntime =
    'E1231 12:17:42.452295 1 run.go:72] "command failed" err="validate service connection: rpc error: code = Unavailable"'

  it.each([
    ['its new port is in use', [crashingPod('etcd', lines.port)], manifest('etcd'), 'url: :2380'],
    ['the kubelet ignores its manifest', [...node, 'component etcd'], manifest('etcd'), 'kind: A'],
    ['the kubelet looks elsewhere', [...node, 'component etcd'], kubeletFile, 'staticPodPath: /a'],
    [
      'its new image does not exist',
      [...node, 'component etcd\nerror Error syncing pod: ErrImageNeverPull'],
      manifest('etcd'),
      'image: absent',
    ],
    [
      'it rejects a certificate that the edit names',
      [crashingPod('kube-apiserver', lines.pem)],
      manifest('kube-apiserver'),
      '- --tls-cert-file=/a',
    ],
    [
      'it misses an etcd that works',
      [crashingPod('kube-apiserver', lines.noEtcd)],
      manifest('kube-apiserver'),
      '- --etcd-servers=a',
    ],
    [
      'it misses a containerd that runs',
      [runningService('containerd'), crashingService('kubelet', noRuntime)],
      containerdFile,
      "address = '/run/a.sock'",
    ],
  ])('gets its file back if %s', async (_, facts, path, line) => {
    const diagnosis = await explain([fail('control-plane/ready', ['cp-1'])], {
      'cp-1': { facts, edits: { [path]: line } },
    })

    expect(listRestored(diagnosis)).toEqual([`cp-1 ${path}`])
  })

  it('gets back the file that its log quotes, and not a newer one', async () => {
    const flagsFile = '/var/lib/kubelet/kubeadm-flags.env'
    const diagnosis = await explain([fail('machines/components', ['w-1'])], {
      'w-1': {
        facts: [crashingService('kubelet', 'Error: unknown flag: --network-plugin')],
        edits: { [flagsFile]: '--network-plugin=cni', [kubeletFile]: 'maxPods: 50' },
      },
    })

    expect(listRestored(diagnosis)).toEqual([`w-1 ${flagsFile}`])
  })

  it('warns before its manifest loses what another control plane may share', async () => {
    const path = manifest('etcd')
    const diagnosis = await explain([fail('etcd/members', ['cp-1'])], {
      'cp-1': { facts: [crashingPod('etcd', lines.flag)], edits: { [path]: 'a' } },
      'cp-3': { facts: controlPlane, edits: { [path]: 'b' } },
    })

    expect(diagnosis.hint).toMatch(/^cp-3 has an edit of this file too/)
    expect(listRestored(diagnosis)).toEqual([`cp-1 ${path}`])
  })
})

describe('a wait for a suspected component', () => {
  /** Polls every 5 s of a command that runs for 10 minutes. Returns when the wait ends. */
  const findEndSeconds = (getComponent) => {
    let nowMs = 0
    const selectFinal = trackSuspects({ nowMs: () => nowMs })

    for (; nowMs <= 600_000; nowMs += 5000) {
      const component = getComponent(nowMs / 1000)
      const suspects = component ? [{ machine: 'a', component: { exits: [], ...component } }] : []
      if (selectFinal(suspects).length > 0) return nowMs / 1000
    }

    return undefined
  }

  const startedAt = (name, startSeconds) => (seconds) => ({
    name,
    process: { ageSeconds: seconds - startSeconds },
  })
  const exitedAt = (exitSeconds) => (seconds) => ({
    name: 'kube-apiserver',
    exits: seconds < exitSeconds ? [] : [{ isFatal: true, ageSeconds: seconds - exitSeconds }],
  })

  it.each([
    ['a proxy that fails its health check', () => ({ isUnresponsive: true }), 5],
    ['a service that ran before the command', startedAt('keepalived', -10), 30],
    ['an API server that has had time to start', startedAt('kube-apiserver', -10), 80],
    ['one that exits again', exitedAt(40), 40],
  ])('ends for %s', (_, getComponent, seconds) => {
    expect(findEndSeconds(getComponent)).toBe(seconds)
  })

  it.each([
    ['a component that the command has started', startedAt('etcd', 0)],
    ['an exit whose cause may be older than the wait', exitedAt(10)],
    [
      'a check that passes now and then',
      (seconds) => (seconds % 25 === 0 ? undefined : startedAt('keepalived', -500)(seconds)),
    ],
  ])('continues for %s', (_, getComponent) => {
    expect(findEndSeconds(getComponent)).toBeUndefined()
  })
})
