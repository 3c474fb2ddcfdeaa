import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { renderDrillSummary } from '../../src/cli/draw/drill-summary.js'
import { selectGlyphs } from '../../src/cli/glyphs.js'
import { createPalette } from '../../src/cli/style.js'
import { defaultCluster } from '../../src/config/init.js'
import { runDrill } from '../../src/drill/drill.js'
import type { HostsState } from '../../src/drill/faults/host-safety.js'
import { getProxyProcess } from '../../src/drill/faults/target-process.js'
import { type DrillSelection, planDrill } from '../../src/drill/plan-drill.js'
import { predictFault } from '../../src/drill/predict.js'
import { evaluateFault } from '../../src/drill/report/verdict.js'
import { getMaxHoldMs } from '../../src/drill/wait-for-outage-end.js'
import { writeReports } from '../../src/drill/write-reports.js'
import { type Cluster, withoutMachines } from '../../src/model/cluster.js'
import { finding, kubeadmObserved } from '../support/kubeadm-observed.js'
import { example } from './faults/support/examples.js'
import { FakeEnvironment } from './support/fake-environment.js'

const managedCluster = defaultCluster()

const buildPlan = (cluster: Cluster, select: DrillSelection = {}, hostsState: HostsState = {}) => {
  const { steps, leftOut, risks } = planDrill(
    cluster,
    false,
    select,
    (spec) => predictFault(spec, cluster),
    {},
    hostsState,
  )

  return {
    risks,
    ids: steps.map(({ spec }) => spec.id),
    step: (id: string) => steps.find(({ spec }) => spec.id === id),
    skipReason: (id: string) => leftOut.find((fault) => fault.id === id)?.because,
  }
}

describe('the faults on hosts', () => {
  it('break the quorum only on request', () => {
    const select = { only: ['proxy-kill', 'control'] }

    expect(buildPlan(managedCluster, select).ids).toEqual([
      'no-fault',
      'proxy-kill',
      'probe-path-cut',
    ])
    expect(buildPlan(managedCluster, select).skipReason('quorum-lost')).toContain('--lose-quorum')
    expect(buildPlan(managedCluster, { loseQuorum: true }).ids.at(-1)).toBe('quorum-lost')
    expect(buildPlan(managedCluster, { only: ['quorum-lost'] }).ids.at(-1)).toBe('quorum-lost')
  })

  it.each([
    'etcd-wiped',
    'etcd-bit-flip',
    'etcd-quota',
    'worker-reboot',
    'control-plane-reboot',
    'coredns-all-kill',
  ])('include %s only if it is named', (id) => {
    expect(buildPlan(managedCluster).skipReason(id)).toContain('only if --only names it')
    expect(buildPlan(managedCluster, { only: ['process', 'network'] }).ids).not.toContain(id)
    expect(buildPlan(managedCluster, { only: [id] }).ids).toContain(id)
  })

  it('spare the only balancer, the only DNS server, and machines with applications', () => {
    expect(buildPlan(withoutMachines(managedCluster, ['lb-2'])).skipReason('proxy-kill')).toContain(
      'only one balancer',
    )
    expect(buildPlan(example('three-machines')).skipReason('control-plane-isolated')).toContain(
      'the application pods',
    )

    const { skipReason, ids } = buildPlan(managedCluster, {}, { dns: ['cp-1'] })
    for (const id of ['coredns-one-kill', 'control-plane-isolated']) {
      expect(skipReason(id)).toContain('DNS, which runs only on cp-1')
    }
    expect(ids).toContain('holder-isolated')
  })

  it('never take down a second etcd member, even if they are named', () => {
    const only = [
      'etcd-leader-kill',
      'apiserver-freeze',
      'control-plane-isolated',
      'quorum-lost',
      'proxy-kill',
    ]

    const { ids, skipReason } = buildPlan(
      managedCluster,
      { only },
      { failing: [{ id: 'etcd/members', evidence: 'cp-3: etcd is not running' }] },
    )

    expect(ids).toEqual(['no-fault', 'proxy-kill', 'probe-path-cut'])
    expect(skipReason('etcd-leader-kill')).toContain('cp-3: etcd is not running')
  })

  it('need their tools and a login only on the machines that they may choose', () => {
    const { skipReason, ids } = buildPlan(
      kubeadmObserved({ noLogin: 'w-2' }),
      {},
      { missingTools: { 'lb-2': ['nft'] } },
    )

    expect(skipReason('holder-isolated')).toBe('it needs the command nft, which is missing on lb-2')
    expect(skipReason('kubelet-stop')).toBe('quorate cannot log in to w-2')
    expect(ids).toContain('control-plane-isolated')
  })
})

describe('the faults of an observed cluster', () => {
  it('need none of the files of quorate, and no process that nothing restarts', () => {
    const only = [
      'storage',
      'etcd-leader-handover',
      'rogue-virtual-ip',
      'overload-disk',
      'keepalived-kill',
    ]

    expect(
      buildPlan(kubeadmObserved({ balancer: { keepalived: { config: '/k' } } }), { only }).ids,
    ).toEqual(['no-fault', 'probe-path-cut'])
  })

  it('target a proxy in a static pod, and never stop kubelet in its place', () => {
    const cluster = kubeadmObserved({
      balancer: { proxy: { kind: 'haproxy', config: '/h', manifest: '/m', check: 'http' } },
    })

    expect(getProxyProcess(cluster, cluster.machines[0])).toEqual({
      program: 'haproxy',
      unit: 'kubelet.service',
      namespace: 'kube-system',
    })
    expect(buildPlan(cluster, { only: ['proxy-stop', 'proxy-kill'] }).ids).toEqual([
      'no-fault',
      'proxy-kill',
      'probe-path-cut',
    ])
  })

  it('stay long enough for a slow health check', () => {
    const { spec, planned } = buildPlan(kubeadmObserved()).step('apiserver-freeze') ?? {}
    expect(planned?.predicted.worstMs).toBe(30_000)
    expect(spec && planned && getMaxHoldMs(spec.holdMs, planned.predicted)).toBe(37_500)
  })

  it('run only on request if a finding says that the outage does not end', () => {
    const cluster = kubeadmObserved({
      findings: [finding('keepalived/no-check', 'proxy-freeze', null)],
    })

    expect(buildPlan(cluster).skipReason('proxy-freeze')).toContain(
      'the finding keepalived/no-check',
    )
    expect(buildPlan(cluster, { only: ['proxy-freeze'] }).step('proxy-freeze')?.spec.holdMs).toBe(
      25_000,
    )
  })

  it('spare a balancer that also serves applications, and say why if it is named', () => {
    const cluster = kubeadmObserved({
      balancer: { otherTraffic: 'keepalived also holds 10.99.0.80' },
    })

    for (const id of ['proxy-kill', 'keepalived-stop', 'holder-isolated', 'vrrp-cut']) {
      expect(buildPlan(cluster).skipReason(id)).toContain('10.99.0.80')
    }
    expect(buildPlan(cluster).ids).toContain('apiserver-kill')
    expect(buildPlan(cluster, { only: ['proxy-kill'] }).risks).toEqual([
      { id: 'proxy-kill', because: expect.stringContaining('10.99.0.80') },
    ])
  })

  it('spare every process of a machine that a resource manager may fence', () => {
    const cluster = kubeadmObserved()
    expect(buildPlan(cluster).ids).toEqual(
      expect.arrayContaining(['apiserver-kill', 'etcd-leader-kill']),
    )

    cluster.observed.machines['cp-2'] = { resourceManager: 'Pacemaker' }
    for (const id of ['apiserver-kill', 'etcd-leader-kill']) {
      expect(buildPlan(cluster).skipReason(id)).toContain('Pacemaker runs on cp-2')
    }
    expect(buildPlan(cluster).ids).toContain('proxy-kill')
  })

  it('take no pod out of its Service', () => {
    const shortGracePlan = buildPlan(kubeadmObserved({ monitorGraceMs: 20_000 }))
    for (const id of ['workers-cut', 'apiserver-freeze', 'control-plane-isolated']) {
      expect(shortGracePlan.skipReason(id)).toContain('NotReady')
      expect(buildPlan(kubeadmObserved()).ids).toContain(id)
    }

    expect(shortGracePlan.skipReason('kubelet-stop')).toContain('readiness probe')
  })

  it('never stop a component that could not start again', () => {
    const findings = [{ ...finding('haproxy/cannot-bind', 'none', 0), cannotStart: true as const }]
    const { ids } = buildPlan(kubeadmObserved({ findings }), {
      only: ['proxy-kill', 'proxy-stop', 'proxy-freeze', 'holder-reboot'],
    })

    expect(ids).toEqual(['no-fault', 'proxy-freeze', 'probe-path-cut'])
  })

  it('share the findings about the same kind of loss', () => {
    const { step } = buildPlan(
      kubeadmObserved({ findings: [finding('haproxy/slow-check', 'control-plane-power', 35_000)] }),
    )

    expect(step('control-plane-isolated')?.planned).toMatchObject({
      predicted: { worstMs: 35_000 },
      findings: [{ rule: 'haproxy/slow-check' }],
    })
    expect(step('proxy-kill')?.planned.findings).toBeUndefined()
  })
})

describe('a drill on hosts', () => {
  const directory = mkdtempSync(join(tmpdir(), 'drill-hosts-'))
  afterAll(() => rmSync(directory, { recursive: true, force: true }))

  it('cuts only its own path as the control, and links an outage to its finding in every format', async () => {
    const findings = ['apiserver-kill', 'proxy-kill'].map((fault) =>
      finding(`rule/${fault}`, fault, 1000),
    )
    const environment = new FakeEnvironment({ 'apiserver-kill': { outageMs: 100 } })
    Object.assign(environment, {
      cluster: kubeadmObserved({ findings }),
      computer: { ...environment.computer, lab: false },
    })

    const result = await runDrill(environment, {
      directory,
      quorate: '0.0.0',
      select: { only: ['apiserver-kill', 'proxy-kill'] },
      seed: 7,
      baselineMs: 250,
      emit: () => {},
      signal: new AbortController().signal,
      pace: { holdMs: 350, settleMs: 120 },
    })

    const { faults } = result.report
    expect(
      faults.map(({ id, verdict, explainedBy }) => [
        id,
        verdict,
        explainedBy?.map(({ rule }) => rule),
      ]),
    ).toEqual([
      ['no-fault', 'pass', undefined],
      ['apiserver-kill', 'pass', ['rule/apiserver-kill']],
      ['proxy-kill', 'pass', undefined],
      ['probe-path-cut', 'pass', undefined],
    ])
    expect(environment.calls.slice(-2)).toEqual(['cut the path', 'restore the path'])

    const files = await writeReports(directory, result.report)
    const text = renderDrillSummary(result, {
      glyphs: selectGlyphs({}),
      palette: createPalette(false),
      columns: 120,
    }).join('\n')

    for (const page of [
      text,
      readFileSync(files.markdown, 'utf8'),
      readFileSync(files.html, 'utf8'),
    ]) {
      expect(page).toContain('rule/apiserver-kill (lb-1 /etc/haproxy/haproxy.cfg:7)')
    }

    expect(readFileSync(files.html, 'utf8')).not.toContain('<slow>')

    const predicted = { ...faults[1].predicted, seriousMs: 50 }
    expect(evaluateFault({ ...faults[1], predicted }).reasons.map(({ kind }) => kind)).toEqual([
      'outage-serious',
    ])
  })
})
