import { beforeEach, describe, expect, it } from 'vitest'
import { startupChecks } from '../../../src/check/startup.js'
import { getProblemTexts } from '../../../src/model/codes.js'
import { hintContext } from '../../../src/model/hint-context.js'
import { problem, problemError } from '../../../src/model/problem.js'
import { emptyObserved } from '../../../src/observe/cluster-facts.js'
import { explainFailedChecks, explainStepError } from '../../../src/steps/diagnosis/explain.js'
import { demo } from '../../support/demo.js'
import { crashingPod, crashingService, lines, runningService, toOutput } from './support/outputs.js'

const etcdManifest = '/etc/kubernetes/manifests/etcd.yaml'
const stoppedKubelet = 'component kubelet.service\nunit loaded inactive 0 '

const createContext = (outputs, { hasQuorum = true, credentials = [], cluster = demo } = {}) => ({
  cluster,
  etcd: hasQuorum ? [{ client: { memberList: async () => [] } }] : [],
  api: async () => undefined,
  desired: async () => credentials.map((path) => ({ path, content: '-----BEGIN CERTIFICATE' })),
  fleet: {
    machine: (name) => ({
      name,
      read: async (path) => (name === 'cp-1' && path.startsWith('/etc/') ? 'edited' : 'written'),
      sh: async (script) => ({
        stdout: script.startsWith('# guest/observe/components.sh')
          ? toOutput(...outputs[name])
          : 'clock 1',
      }),
    }),
  },
})

const explain = async (outputs, { id = 'machines/components', data = {}, ...options } = {}) => {
  const failure = {
    id,
    verdict: 'False',
    machines: Object.keys(outputs),
    problem: problem('component-failing', data),
  }
  const [result] = await explainFailedChecks(createContext(outputs, options), [failure])
  return result.problem.diagnosis
}

beforeEach(() => {
  Object.assign(hintContext, { place: 'hosts', file: 'prod.yaml' })
})

describe('the diagnosis of a failed check', () => {
  const apply = /^quorate apply prod.yaml$/
  const replace = /^quorate machine replace cp-1 prod.yaml$/

  const evaluateStartup = (facts) =>
    startupChecks
      .find(({ id }) => id === 'machines/current')
      .evaluate(demo, emptyObserved('demo'), { startup: [{ machine: 'cp-1', ...facts }] })

  it('does not replace the repair for a copied manifest, whose pod is down', async () => {
    const failure = evaluateStartup({ stale: ['a copy'], manifestRepair: 'mv etcd.yaml.bak /' })
    expect(failure.problem.data.next).toMatch(/^quorate ssh .*mv etcd.yaml.bak/)
    failure.problem.data.next = 'in other words'
    const ctx = createContext({ 'cp-1': ['component etcd'] })

    expect(await explainFailedChecks(ctx, [failure])).toEqual([failure])
  })

  it('replaces a general hint, even if that is a command for the machine', async () => {
    const failure = evaluateStartup({ stale: ['etcd is not running'] })
    failure.problem.data.next = 'quorate ssh cp-1 -- crictl ps'
    const ctx = createContext({ 'cp-1': ['component etcd'] })

    const [{ problem }] = await explainFailedChecks(ctx, [failure])
    expect(problem.diagnosis.causes).toMatchObject([{ machine: 'cp-1' }])
  })

  it.each(
    [
      [[stoppedKubelet], 'kubelet is stopped', apply],
      [
        [crashingService('kubelet', 'Error: unrecognized feature gate: ContainerCheckpoint')],
        'keeps exiting',
        /^correct what/,
      ],
      [
        [
          runningService('containerd'),
          `plugin-error ${lines.plugin}`,
          'shared /var/lib/containerd',
        ],
        'its data',
        /^other software/,
      ],
      [['component etcd\nprocess 7 T 500'], 'etcd is frozen', apply],
      [[stoppedKubelet, 'component etcd'], 'kubelet is stopped', apply],
      [['component etcd', `missing ${etcdManifest}`], 'etcd.yaml is missing', apply],
      [[crashingPod('etcd', lines.database), `edited ${etcdManifest}`], 'its data', replace],
      [[crashingPod('etcd', lines.crc)], 'its data', replace],
      [[crashingPod('etcd', 'panic: runtime error: index out of range')], 'its data', replace],
      [[crashingService('kubelet', lines.checkpoint)], 'data in /var/lib/kubelet', replace],
      [[runningService('containerd'), `plugin-error ${lines.plugin}`], 'does not work', replace],
      [
        [crashingPod('etcd', lines.flag), `edited ${etcdManifest}`],
        'edited',
        /cp .*etcd.yaml .* && quorate apply/,
      ],
      [[crashingPod('etcd', lines.flag)], 'keeps exiting', /^correct what etcd reports/],
      [
        [crashingPod('etcd', lines.port), `edited ${etcdManifest}`],
        'keeps exiting',
        /^stop the process/,
      ],
      [
        [crashingPod('etcd', lines.noSpace), 'disk /var/lib/etcd 4096 9000 900000 5 9'],
        'is full (35 MiB',
        /^free space/,
      ],
      [
        [crashingPod('etcd', lines.noSpace), 'disk /var/lib/etcd 4096 800000 900000 0 0'],
        'space again',
        apply,
      ],
      [
        [
          crashingPod('etcd', lines.database),
          'disk /var/lib/etcd 4096 800000 900000 5 9',
          'unmounted /var/lib/etcd',
        ],
        'not mounted',
        /^mount/,
      ],
      [
        [stoppedKubelet, 'disk /etc 4096 800000 900000 5 9', 'read-only /etc'],
        'read-only',
        /^repair the disk/,
      ],
      [[stoppedKubelet, 'memory 20480'], '20 MiB of memory', /^free memory/],
      [
        ['component kube-apiserver\nrestarts 3\nexit 2 - error \noom-killed'],
        'out of memory',
        /more memory/,
      ],
      [
        [crashingService('containerd', lines.toml), 'unmanaged /etc/containerd/config.toml'],
        'keeps exiting',
        /^correct .* your own .etc.containerd/,
      ],
      [
        [
          crashingPod('kube-apiserver', lines.noEtcd),
          'edited /etc/kubernetes/manifests/kube-apiserver.yaml',
        ],
        'edited',
        /^if the edit/,
      ],
    ].map(([output, cause, hint]) => ({ output, cause, hint })),
  )('names $cause, and advises $hint', async ({ output, cause, hint }) => {
    const diagnosis = await explain({ 'cp-1': output })
    expect(diagnosis.causes[0].text).toContain(cause)
    expect(diagnosis.hint).toMatch(hint)
  })

  it('names a damaged certificate, which apply restores', async () => {
    const credentials = ['/etc/kubernetes/pki/apiserver.crt']
    const diagnosis = await explain(
      { 'cp-1': [crashingPod('kube-apiserver', lines.pem)] },
      { credentials },
    )
    expect(diagnosis.causes[0].text).toContain(credentials[0])
    expect(diagnosis.hint).toMatch(apply)
  })

  it('quotes the log without the data in it', async () => {
    const { causes } = await explain({ 'lb-1': [crashingService('haproxy', lines.haproxy)] })
    expect(causes[0].log).toContain('/etc/haproxy/haproxy.cfg line 72 : unknown keyword (hidden)')
  })

  it('quotes the last error of a component that runs, but is not ready', async () => {
    const outputs = { 'cp-1': [`component kube-apiserver\nprocess 7 S 500\nerror ${lines.pem}`] }
    const { causes, hint } = await explain(outputs, { data: { component: 'kube-apiserver' } })
    expect(causes[0].log).toContain('failed to find any PEM data')
    expect(hint).not.toMatch(/^quorate/)
  })

  it('asks for no correction of a running component that only misses another one', async () => {
    const outputs = { 'cp-1': [`component kube-apiserver\nprocess 7 S 500\nerror ${lines.noEtcd}`] }
    const { hint } = await explain(outputs, { data: { component: 'kube-apiserver' } })
    expect(hint).toMatch(apply)
  })

  it('replaces no etcd member without a quorum', async () => {
    const damaged = [crashingPod('etcd', lines.database)]
    const getHint = async (outputs) => (await explain(outputs, { hasQuorum: false })).hint

    expect(await getHint({ 'cp-1': damaged, 'cp-2': [stoppedKubelet] })).toMatch(apply)
    expect(await getHint({ 'cp-1': damaged })).toMatch(/^bring the other/)
    expect(await getHint({ 'cp-1': damaged, 'cp-2': damaged })).toBe('quorate recover prod.yaml')
    expect(await getHint({ 'cp-1': damaged, 'cp-2': damaged, 'cp-3': damaged })).toMatch(/backup/)
  })

  it('leaves out a component that has nothing to do with the check', async () => {
    const outputs = { 'cp-1': [`component kube-scheduler\nerror ${lines.manifest}`] }
    expect(await explain(outputs, { id: 'etcd/no-alarm' })).toBeUndefined()
    expect((await explain(outputs, { id: 'leases/scheduler' })).causes[0].text).toMatch(
      /cannot start/,
    )
  })

  it('has no hint for an observed cluster', async () => {
    const cluster = { ...demo, observed: { machines: {} } }
    const diagnosis = await explain({ 'cp-1': [crashingPod('etcd', lines.database)] }, { cluster })
    expect(Object.keys(diagnosis)).toEqual(['causes'])
  })
})

describe('the error of a step', () => {
  const explainError = (name, output) =>
    explainStepError(createContext({ 'cp-1': [output] }), 'cp-1', problemError(name))

  it('gets the cause and its hint', async () => {
    const error = await explainError('command-failed', crashingService('kubelet', lines.checkpoint))
    expect(getProblemTexts(error.problem).remedy).toBe('quorate machine replace cp-1 prod.yaml')
  })

  it('is not attributed to a component that a later step starts', async () => {
    expect((await explainError('command-failed', stoppedKubelet)).problem.diagnosis).toBeUndefined()
  })
})

it('names the cluster file in the commands of every hint', () => {
  const getHint = (name) => getProblemTexts(problem(name, {}, { machine: 'cp-1' })).remedy
  expect(getHint('etcd-data-corrupt')).toBe('quorate machine replace cp-1 prod.yaml')
  expect(getHint('lease-expired')).toContain('quorate kubectl --file prod.yaml -n')
})
