import { evaluateHistory } from '../../../../src/drill/history/evaluate.js'
import { assembleReport } from '../../../../src/drill/report/assemble.js'
import type {
  DrillReport,
  FaultReport,
  Lane,
  ProbeResult,
  Segment,
} from '../../../../src/drill/report/drill-report.js'
import { evaluateFault, type UnevaluatedFault } from '../../../../src/drill/report/verdict.js'
import type { CheckResult } from '../../../../src/model/check.js'
import { createMulberry32, simulate } from '../../history/support/simulate.js'
import {
  type ClientImpact,
  cluster,
  machine,
  plans,
  probes,
  type SampleFault,
  timing,
  zone,
} from './sample-plans.js'

const buildLane = (
  name: string,
  windows: ClientImpact['windows'],
  fromMs: number,
  toMs: number,
  hz: number,
  random: () => number,
): { lane: Lane; probe: ProbeResult } => {
  const stepMs = 1000 / hz
  const failedAt: number[] = []
  let total = 0

  for (let at = fromMs; at < toMs; at += stepMs) {
    total++
    const hit = windows.find(([from, to]) => at >= from && at <= to)
    if (hit && random() < hit[2]) failedAt.push(at)
  }

  const segments: Segment[] = []
  let cursor = fromMs
  for (const at of failedAt) {
    const last = segments[segments.length - 1]
    if (last?.kind === 'failing' && at - last.toMs <= stepMs * 1.5) {
      last.toMs = at + stepMs
    } else {
      if (at > cursor) segments.push({ fromMs: cursor, toMs: at, kind: 'ok' })
      segments.push({ fromMs: at, toMs: at + stepMs, kind: 'failing' })
    }

    cursor = at + stepMs
  }

  segments.push({ fromMs: cursor, toMs, kind: 'ok' })
  const failing = segments.filter((segment) => segment.kind === 'failing')
  const first = failedAt[0]
  const last = failedAt[failedAt.length - 1]
  const spanMs = first === undefined || last === undefined ? 0 : last - first + stepMs
  const latencyMs = name === 'DNS' ? 1.2 : name === 'writes' ? 9 : 4

  return {
    lane: {
      group: name === 'watch' ? 'watch' : 'probe',
      name,
      segments:
        name === 'watch'
          ? segments.map((segment) =>
              segment.kind === 'ok'
                ? { ...segment, kind: 'open' as const }
                : { ...segment, kind: 'missing' as const },
            )
          : segments,
      points:
        name === 'watch'
          ? []
          : failedAt.map((atMs) => ({ atMs, kind: 'failed' as const, label: 'connect timeout' })),
    },
    probe: {
      probe: name,
      longestMs: Math.max(0, ...failing.map((segment) => segment.toMs - segment.fromMs)),
      spanMs,
      count: failing.length,
      failed: failedAt.length,
      total,
      voided: 0,
      ...(last === undefined ? {} : { returnedMs: last + stepMs }),
      errors: (failedAt.length > 0
        ? {
            'connect timeout': Math.ceil(failedAt.length * 0.7),
            ...(failedAt.length > 1
              ? { 'connection reset': Math.floor(failedAt.length * 0.3) }
              : {}),
          }
        : {}) as Record<string, number>,
      latency: {
        before: { p50: latencyMs, p95: latencyMs * 1.8, p99: latencyMs * 3.1 },
        during: {
          p50: latencyMs * 1.3,
          p95: latencyMs * 9,
          p99: failedAt.length > 0 ? 300 + latencyMs * 20 : latencyMs * 12,
        },
        after: { p50: latencyMs, p95: latencyMs * 1.9, p99: latencyMs * 3.4 },
      },
      uncertaintyMs: stepMs + 5,
    },
  }
}

const safetyCache = new Map<string, FaultReport['safety']>()

/** The same seeds are in every report, so each history is evaluated once. */
const getSafety = (seed: number, unsafe: boolean): FaultReport['safety'] => {
  const key = `${seed} ${unsafe}`
  const safety = safetyCache.get(key) ?? evaluateSafety(seed, unsafe)
  safetyCache.set(key, safety)
  return structuredClone(safety)
}

const evaluateSafety = (seed: number, unsafe: boolean): FaultReport['safety'] => {
  const history = simulate({
    seed,
    operations: 400,
    clients: 5,
    registers: 3,
    revisions: true,
    lost: 0.03,
    refused: 0.03,
  })

  if (unsafe) {
    const lostWrite = history.operations.find(
      (op) =>
        op.kind === 'create' &&
        op.outcome === 'ok' &&
        history.finals[3]?.items[op.key]?.value === op.value,
    )
    if (lostWrite) delete history.finals[3]?.items[lostWrite.key]
  }

  const verdict = evaluateHistory(history, { now: () => 0 })
  return {
    verdict: verdict.verdict,
    properties: verdict.properties,
    acknowledgedWrites: verdict.counts.acknowledgedWrites * 9,
  }
}

const buildFault = (plan: SampleFault, index: number): FaultReport => {
  const random = createMulberry32(1000 + index)
  const fromMs = -5000
  const toMs = plan.inForceMs + (plan.redundancyMs ?? 20_000) + 4000
  const effective = plan.category === 'control' && plan.control === 'must-hold' ? undefined : 0
  const lanes: Lane[] = []
  const measured: ProbeResult[] = []

  for (const name of probes) {
    const { lane, probe } = buildLane(
      name,
      plan.impact[name]?.windows ?? [],
      fromMs,
      toMs,
      name === 'writes' ? 20 : 50,
      random,
    )

    lanes.push(lane)
    measured.push(probe)
  }

  const gap = plan.vip?.gapMs ?? 0
  const split = plan.vip?.splitMs ?? 0
  const moves = plan.vip !== undefined

  lanes.push(
    {
      group: 'virtual-ip',
      name: 'VIP on lb-1',
      segments: [{ fromMs, toMs: moves ? split : toMs, kind: 'owner' }],
      points: [],
    },
    {
      group: 'virtual-ip',
      name: 'VIP on lb-2',
      segments: moves ? [{ fromMs: split > 0 ? 0 : gap, toMs, kind: 'owner' }] : [],
      points: [],
    },
  )

  const leader = plan.leader ?? { from: 'cp-2', to: 'cp-2', gapMs: 0 }
  lanes.push({
    group: 'leader',
    name: 'etcd leader',
    segments:
      leader.gapMs > 0
        ? [
            { fromMs, toMs: 5, kind: 'holder', label: leader.from },
            { fromMs: leader.gapMs, toMs, kind: 'holder', label: leader.to },
          ]
        : [{ fromMs, toMs, kind: 'holder', label: leader.from }],
    points: [],
  })

  lanes.push({
    group: 'leader',
    name: 'controller-manager',
    segments: [{ fromMs, toMs, kind: 'holder', label: 'cp-3' }],
    points: [],
  })

  lanes.push({
    group: 'leader',
    name: 'scheduler',
    segments: plan.machines.includes('cp-1')
      ? [
          { fromMs, toMs: 0, kind: 'holder', label: 'cp-1' },
          { fromMs: 5400, toMs, kind: 'holder', label: 'cp-2' },
        ]
      : [{ fromMs, toMs, kind: 'holder', label: 'cp-1' }],
    points: [],
  })

  const healedMs = plan.inForceMs
  const redundancyMs = plan.redundancyMs
  lanes.push({
    group: 'redundancy',
    name: 'all claims true',
    segments:
      redundancyMs === null
        ? []
        : [
            {
              fromMs: effective ?? 0,
              toMs: healedMs + redundancyMs,
              kind: 'missing',
              label: 'degraded',
            },
          ],
    points: [],
  })

  const headline = measured[0]
  const unevaluatedFault: UnevaluatedFault = {
    id: plan.id,
    title: plan.title,
    category: plan.category,
    ...(plan.control ? { control: plan.control } : {}),
    victim: { role: plan.role, machines: plan.machines },
    domains: plan.domains ?? [],
    predicted: { probe: 'new connection', worstMs: plan.predictedMs, formula: plan.formula },
    measured,
    limits: {},
    times: {
      plannedMs: -4000,
      armedMs: -900,
      ...(effective === undefined ? {} : { effectiveMs: effective, healedMs }),
      ...(redundancyMs === null ? {} : { redundancyBackMs: healedMs + redundancyMs }),
    },
    effectProof: { proven: !plan.ineffective, says: plan.effect },
    undoProof: { proven: true, says: 'as before the fault: processes, rules and links compared' },
    safety: getSafety(100 + index, plan.unsafe ?? false),
    ...(plan.vip ? { virtualIp: plan.vip } : {}),
    redundancy: {
      back: redundancyMs !== null,
      ...(redundancyMs === null ? {} : { tookMs: redundancyMs }),
      limitMs: 60_000,
      claims: [
        {
          id: 'etcd/all-voting',
          claim: 'every etcd member votes in one cluster',
          verdict: redundancyMs === null ? 'False' : 'True',
          evidence:
            redundancyMs === null ? 'cp-3 does not answer' : 'cp-1, cp-2, cp-3 name one leader',
        },
      ],
    },
    timeline: { fromMs, toMs, lanes },
    repeats: (plan.repeats ?? []).map((spanMs) => ({
      victim: plan.machines.join(', '),
      spanMs,
      longestMs: spanMs,
      failed: Math.round(spanMs / 20),
      total: headline?.total ?? 0,
      verdict:
        plan.predictedMs !== null && spanMs > plan.predictedMs + 25
          ? ('fail' as const)
          : ('pass' as const),
    })),
  }

  return { ...unevaluatedFault, ...evaluateFault(unevaluatedFault) }
}

const checks: CheckResult[] = [
  'every etcd member votes in one cluster',
  'every API server is ready at its own address',
  'the virtual IP is on exactly one machine',
  'every balancer sees every backend up',
].map((description, i) => ({
  id: `claim/${i}`,
  claim: description,
  verdict: 'True',
  evidence: 'seen',
}))

export interface SampleOptions {
  /** Without failed and unevaluated faults, and with a fault for every machine. */
  clean?: boolean
  unsafe?: boolean
  /** With a comparison to an earlier run in which elections took three times as long. */
  compared?: boolean
  change?: (plans: SampleFault[]) => SampleFault[]
}

const startedAt = '2026-11-21T04:10:00Z'

const buildReport = (
  selectedPlans: SampleFault[],
  against?: { report: DrillReport; name: string },
): DrillReport =>
  assembleReport(
    {
      quorate: '0.1.0',
      cluster: structuredClone(cluster),
      timing,
      computer: {
        lab: true,
        cpus: 2,
        cpuModel: 'Intel Xeon 2.8 GHz',
        memoryBytes: 24 * 2 ** 30,
        kernel: '6.1.0-30-amd64',
        os: 'Debian GNU/Linux 12',
        node: 'v20.20.2',
      },
      startedAt,
      tookMs: 1_180_000,
      seed: 42,
      faults: selectedPlans.map(buildFault),
      claims: checks,
      components: ['etcd member', 'API server', 'haproxy', 'keepalived'],
    },
    { now: Date.parse(startedAt) + 3_600_000, ...(against ? { against } : {}) },
  )

/**
 * A realistic report: several repetitions, one exceeded limit, one unevaluated fault, two machines
 * that were never lost.
 */
export const sampleReport = ({
  clean = false,
  unsafe = false,
  compared = true,
  change = (allPlans) => allPlans,
}: SampleOptions = {}): DrillReport => {
  let selectedPlans = plans.map((plan) => ({ ...plan }))
  if (clean) {
    selectedPlans = selectedPlans.filter(
      (plan) => plan.id !== 'network-vrrp-drop' && plan.id !== 'network-mtu',
    )
    for (const [id, name, machines] of [
      ['b', 'Zone b loses power', ['lb-2', 'cp-2', 'w-2']],
      ['c', 'Zone c loses power', ['cp-3']],
    ] as const) {
      const template = plans.find((plan) => plan.id === 'zone-power-loss')
      if (template) {
        selectedPlans.push({
          ...template,
          id: `zone-power-loss-${id}`,
          title: name,
          role: `zone ${id}`,
          machines: [...machines],
          domains: [zone(id), ...machines.map(machine)],
        })
      }
    }
  }

  if (unsafe) {
    for (const plan of selectedPlans) if (plan.id === 'machine-power-loss-etcd') plan.unsafe = true
  }

  const earlierPlans = plans
    .filter((plan) => plan.id !== 'etcd-data-wiped')
    .map((plan) => ({
      ...plan,
      ...(plan.repeats
        ? { repeats: plan.repeats.map((ms) => ms * (plan.id === 'etcd-leader-kill' ? 3.1 : 1.05)) }
        : {}),
    }))

  const finalPlans = change(selectedPlans)
  return compared
    ? buildReport(finalPlans, {
        report: { ...buildReport(earlierPlans), quorate: '0.0.9' },
        name: 'the run of 2026-11-14',
      })
    : buildReport(finalPlans)
}
