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
import { finding, kubeadmObserved } from '../kubeadm-observed.js'
import { example } from './faults/support/examples.js'
import { FakeEnvironment } from './support/fake-environment.js'

const own = defaultCluster()

const planOf = (cluster: Cluster, select: DrillSelection = {}, now: HostsState = {}) => {
  const { steps, leftOut, risks } = planDrill(
    cluster,
    false,
    select,
    (spec) => predictFault(spec, cluster),
    {},
    now,
  )

  return {
    risks,
    ids: steps.map(({ spec }) => spec.id),
    step: (id: string) => steps.find(({ spec }) => spec.id === id),
    why: (id: string) => leftOut.find((one) => one.id === id)?.because,
  }
}

describe('the faults on hosts', () => {
  it('take the quorum only on request', () => {
    const select = { only: ['proxy-kill', 'control'] }
    expect(planOf(own, select).ids).toEqual(['no-fault', 'proxy-kill', 'probe-path-cut'])
    expect(planOf(own, select).why('quorum-lost')).toContain('--lose-quorum')
    expect(planOf(own, { loseQuorum: true }).ids.at(-1)).toBe('quorum-lost')
    expect(planOf(own, { only: ['quorum-lost'] }).ids.at(-1)).toBe('quorum-lost')
  })

  it.each([
    'etcd-wiped',
    'etcd-bit-flip',
    'etcd-quota',
    'worker-reboot',
    'control-plane-reboot',
    'coredns-all-kill',
  ])('include %s only if it is named', (id) => {
    expect(planOf(own).why(id)).toContain('only if --only names it')
    expect(planOf(own, { only: ['process', 'network'] }).ids).not.toContain(id)
    expect(planOf(own, { only: [id] }).ids).toContain(id)
  })

  it('spare the only balancer, the only DNS server, and machines with applications', () => {
    expect(planOf(withoutMachines(own, ['lb-2'])).why('proxy-kill')).toContain('only one balancer')
    expect(planOf(example('three-machines')).why('control-plane-isolated')).toContain(
      'pods of applications',
    )

    const { why, ids } = planOf(own, {}, { dns: ['cp-1'] })
    for (const id of ['coredns-one-kill', 'control-plane-isolated']) {
      expect(why(id)).toContain('DNS, which runs only on cp-1')
    }
    expect(ids).toContain('holder-isolated')
  })

  it('never take a second member, even if they are named', () => {
    const only = [
      'etcd-leader-kill',
      'apiserver-freeze',
      'control-plane-isolated',
      'quorum-lost',
      'proxy-kill',
    ]

    const { ids, why } = planOf(
      own,
      { only },
      { failing: [{ id: 'etcd/members', evidence: 'cp-3: etcd is not running' }] },
    )

    expect(ids).toEqual(['no-fault', 'proxy-kill', 'probe-path-cut'])
    expect(why('etcd-leader-kill')).toContain('cp-3: etcd is not running')
  })

  it('need their tools and a login only on the machines that they may choose', () => {
    const { why, ids } = planOf(
      kubeadmObserved({ noLogin: 'w-2' }),
      {},
      { missingTools: { 'lb-2': ['nft'] } },
    )

    expect(why('holder-isolated')).toBe('it needs the program nft, which is missing on lb-2')
    expect(why('kubelet-stop')).toBe('quorate cannot log in to w-2')
    expect(ids).toContain('control-plane-isolated')
  })
})

describe('the faults of an observed cluster', () => {
  it('need none of the files of quorate, and no program that nothing restarts', () => {
    const only = [
      'storage',
      'etcd-leader-handover',
      'rogue-virtual-ip',
      'overload-disk',
      'keepalived-kill',
    ]

    expect(
      planOf(kubeadmObserved({ balancer: { keepalived: { config: '/k' } } }), { only }).ids,
    ).toEqual(['no-fault', 'probe-path-cut'])
  })

  it('meet a proxy in a static pod, and never stop kubelet in its place', () => {
    const cluster = kubeadmObserved({
      balancer: { proxy: { kind: 'haproxy', config: '/h', manifest: '/m', check: 'http' } },
    })
    expect(getProxyProcess(cluster, cluster.machines[0])).toEqual({
      program: 'haproxy',
      unit: 'kubelet.service',
      namespace: 'kube-system',
    })
    expect(planOf(cluster, { only: ['proxy-stop', 'proxy-kill'] }).ids).toEqual([
      'no-fault',
      'proxy-kill',
      'probe-path-cut',
    ])
  })

  it('stay long enough for a slow health check', () => {
    const { spec, planned } = planOf(kubeadmObserved()).step('apiserver-freeze') ?? {}
    expect(planned?.predicted.worstMs).toBe(30_000)
    expect(spec && planned && getMaxHoldMs(spec.holdMs, planned.predicted)).toBe(37_500)
  })

  it('run only on request if a finding says that the outage does not end', () => {
    const cluster = kubeadmObserved({
      findings: [finding('keepalived/no-check', 'proxy-freeze', null)],
    })
    expect(planOf(cluster).why('proxy-freeze')).toContain('the finding keepalived/no-check')
    expect(planOf(cluster, { only: ['proxy-freeze'] }).step('proxy-freeze')?.spec.holdMs).toBe(
      25_000,
    )
  })

  it('spare a balancer that also serves applications, and say why if it is named', () => {
    const cluster = kubeadmObserved({
      balancer: { otherTraffic: 'keepalived also holds 10.99.0.80' },
    })
    for (const id of ['proxy-kill', 'keepalived-stop', 'holder-isolated', 'vrrp-cut']) {
      expect(planOf(cluster).why(id)).toContain('10.99.0.80')
    }
    expect(planOf(cluster).ids).toContain('apiserver-kill')
    expect(planOf(cluster, { only: ['proxy-kill'] }).risks).toEqual([
      { id: 'proxy-kill', because: expect.stringContaining('10.99.0.80') },
    ])
  })

  it('spare every program of a machine that a resource manager may fence', () => {
    const cluster = kubeadmObserved()
    expect(planOf(cluster).ids).toEqual(
      expect.arrayContaining(['apiserver-kill', 'etcd-leader-kill']),
    )

    cluster.observed.machines['cp-2'] = { resourceManager: 'Pacemaker' }
    for (const id of ['apiserver-kill', 'etcd-leader-kill']) {
      expect(planOf(cluster).why(id)).toContain('Pacemaker runs on cp-2')
    }
    expect(planOf(cluster).ids).toContain('proxy-kill')
  })

  it('take no pod out of its Service', () => {
    const impatient = planOf(kubeadmObserved({ monitorGraceMs: 20_000 }))
    for (const id of ['workers-cut', 'apiserver-freeze', 'control-plane-isolated']) {
      expect(impatient.why(id)).toContain('NotReady')
      expect(planOf(kubeadmObserved()).ids).toContain(id)
    }

    expect(impatient.why('kubelet-stop')).toContain('readiness probe')
  })

  it('never end a program that could not start again', () => {
    const findings = [{ ...finding('haproxy/cannot-bind', 'none', 0), cannotStart: true as const }]
    const { ids } = planOf(kubeadmObserved({ findings }), {
      only: ['proxy-kill', 'proxy-stop', 'proxy-freeze', 'holder-reboot'],
    })

    expect(ids).toEqual(['no-fault', 'proxy-freeze', 'probe-path-cut'])
  })

  it('share the findings about the same kind of loss', () => {
    const { step } = planOf(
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
    const world = new FakeEnvironment({ 'apiserver-kill': { outageMs: 100 } })
    Object.assign(world, {
      cluster: kubeadmObserved({ findings }),
      computer: { ...world.computer, lab: false },
    })

    const result = await runDrill(world, {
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
    expect(world.done.slice(-2)).toEqual(['cut the path', 'mend the path'])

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
