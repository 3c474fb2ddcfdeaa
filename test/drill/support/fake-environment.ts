import { monotonicMs } from '../../../src/base/clock.js'
import { defaultCluster } from '../../../src/config/init.js'
import { getTiming } from '../../../src/config/timing.js'
import type { DrillEnvironment } from '../../../src/drill/environment.js'
import type { ActiveFault } from '../../../src/drill/faults/active-fault.js'
import type { FaultSpec } from '../../../src/drill/faults/fault.js'
import type { FinalState, Operation } from '../../../src/drill/history/index.js'
import type { Measurement, MeasurementSink } from '../../../src/drill/probes/measurement.js'
import type { Sample, Series } from '../../../src/drill/probes/samples.js'
import type { ApplicationFacts } from '../../../src/drill/report/application-report.js'
import type { CheckResult } from '../../../src/model/check.js'
import { problemError } from '../../../src/model/problem.js'

/** Effects of one fault on the fake cluster. */
export interface FakeFaultEffects {
  /** Requests fail for this long after the injection. Infinity = until the revert. */
  outageMs?: number
  /** False = injected, but the effect is never proven. */
  proven?: boolean
  undoProven?: boolean
  /** An acknowledged write is missing at the end. */
  losesWrite?: boolean
  /** Time until the checks pass again after the revert. Infinity = never. */
  redundancyMs?: number
  injectFails?: string
  /**
   * Every `every`th request to the application fails for this long after the injection. Infinity =
   * until the revert.
   */
  application?: { outageMs: number; every?: number }
  /** Time from the injection until the Node is not ready. */
  reactionMs?: number
  failingChecks?: readonly string[]
  onInject?: () => void
}

const intervalMs = 20
export const cluster = defaultCluster()

/** A simulated cluster. The runner, records and verdicts are real. */
export class FakeEnvironment implements DrillEnvironment {
  readonly cluster = cluster
  readonly timing = getTiming(cluster)
  readonly computer = {
    lab: true,
    cpus: 2,
    cpuModel: 'x',
    memoryBytes: 1e9,
    kernel: '6',
    os: 'Debian',
    node: 'v20',
  }
  kernels = {}
  readonly mayHold = ['lb-1', 'lb-2']
  readonly calls: string[] = []
  leftovers: { what: string; ok: boolean }[] = []
  healthy = true
  isAtLowestRate = false
  totalSuspendedMs = 0
  /** The probed application, and why it is not ready. */
  application: ApplicationFacts | undefined
  notReady: string | undefined
  objects = {}
  #applicationOutages: { fromMs: number; toMs: number; every: number }[] = []
  #sink: MeasurementSink | undefined
  #outages: { fromMs: number; toMs: number }[] = []
  #open: { script: FakeFaultEffects; brokenMs?: number; revertedMs?: number } | undefined
  #set: { prefix: string; timer: NodeJS.Timeout; final: FinalState } | undefined
  #revision = 100
  #end: (reason: string) => void = () => {}

  constructor(readonly scripts: Record<string, FakeFaultEffects>) {}

  suspendedMs(): number {
    return this.totalSuspendedMs
  }

  killWatcher(reason: string): void {
    this.#end(reason)
  }

  async measure(sink: MeasurementSink): Promise<Measurement> {
    this.#sink = sink
    const beganMs = monotonicMs()
    const { application } = this

    const requireReady = async (when: string) => {
      if (this.notReady) {
        throw problemError('probe-not-answering', {
          probe: application?.url ?? '',
          when,
          reason: this.notReady,
        })
      }

      return application ? [application] : []
    }

    return {
      load: { requestsPerSecond: 150, resolutionMs: intervalMs },
      isAtLowestRate: this.isAtLowestRate,
      ...(application ? { applications: { requireReady } } : {}),
      beginSet: async (set) => {
        const prefix = `${set}-`
        const final: FinalState = { source: '', revision: this.#revision, items: {} }
        this.#set = { prefix, final, timer: setInterval(() => this.#writeDue(), 10) }
        this.#writtenMs = monotonicMs()

        for (const watcher of ['w']) {
          sink.watchEvent({
            watcher,
            seq: 1,
            type: 'started',
            key: prefix,
            revision: this.#revision,
            atMs: monotonicMs(),
          })
        }

        this.#seq = 1
        return { prefix }
      },
      endSet: async () => {
        this.#writeDue()
        this.#writtenMs = undefined
        clearInterval(this.#set?.timer)

        sink.watchEvent({
          watcher: 'w',
          seq: ++this.#seq,
          type: 'ended',
          key: '',
          revision: this.#revision,
          atMs: monotonicMs(),
        })

        return []
      },
      series: (fromMs, toMs) => [
        this.#series(Math.max(fromMs, beganMs), toMs),
        ...this.#applicationSeries(Math.max(fromMs, beganMs), toMs),
      ],
      intervals: () => ({
        owners: [{ fromMs: beganMs, toMs: monotonicMs(), label: 'lb-1' }],
        unseen: [],
        leaders: [
          {
            name: 'etcd leader',
            intervals: [{ fromMs: beganMs, toMs: monotonicMs(), label: 'cp-2' }],
          },
        ],
      }),
      roles: async () => ({
        etcdLeader: 'cp-2',
        virtualIpHolder: 'lb-1',
        controllerManager: 'cp-1',
        scheduler: 'cp-3',
        apiServer: 'cp-1',
        apiServers: ['cp-1', 'cp-2', 'cp-3'],
        dns: ['w-1', 'w-2'],
      }),
      cutPath: async (isCut) => {
        const atMs = monotonicMs()
        this.calls.push(isCut ? 'cut the path' : 'restore the path')
        if (isCut) this.#outages.push({ fromMs: atMs, toMs: Number.POSITIVE_INFINITY })
        else for (const outage of this.#outages) outage.toMs = Math.min(outage.toMs, atMs + 60)
      },
      forget: () => {},
      listUnresponsiveSamplers: () => [],
      ended: new Promise((resolve) => {
        this.#end = resolve
      }),
      stop: async () => clearInterval(this.#set?.timer),
    }
  }

  #seq = 0
  #count = 0

  /** Absent between two sets. */
  #writtenMs: number | undefined

  /** One write for every 10 ms, however late the timer is. */
  #writeDue(): void {
    while (this.#writtenMs !== undefined && this.#writtenMs + 10 <= monotonicMs()) {
      this.#writtenMs += 10
      this.#write(this.#writtenMs)
    }
  }

  #write(atMs: number): void {
    if (!this.#set || this.#failingAt(atMs)) return

    const { prefix, final } = this.#set
    const n = ++this.#count
    const revision = ++this.#revision
    const key = `${prefix}s${n}`

    const operation: Operation = {
      id: `o${n}`,
      client: 'c1',
      kind: 'create',
      key,
      value: `v${n}`,
      startMs: atMs - 0.5,
      endMs: atMs,
      outcome: 'ok',
      revision,
      endpoint: 'virtual-ip',
    }

    this.#sink?.operation(operation)
    this.#sink?.operation({
      ...operation,
      id: `r${n}`,
      client: 'c2',
      kind: 'read',
      startMs: atMs,
      endMs: atMs + 0.1,
      observedValue: `v${n}`,
      storeRevision: revision,
    })

    this.#sink?.watchEvent({
      watcher: 'w',
      seq: ++this.#seq,
      type: 'added',
      key,
      value: `v${n}`,
      revision,
      atMs,
    })

    final.revision = revision
    final.items[key] = { value: `v${n}`, revision }
  }

  #failingAt(atMs: number): boolean {
    return this.#outages.some((outage) => atMs >= outage.fromMs && atMs < outage.toMs)
  }

  #series(fromMs: number, toMs: number): Series {
    const samples: Sample[] = []
    for (let atMs = Math.ceil(fromMs / intervalMs) * intervalMs; atMs < toMs; atMs += intervalMs) {
      const ok = !this.#failingAt(atMs)
      samples.push({ atMs, tookMs: 2, ok, ...(ok ? {} : { why: 'connect refused' }) })
    }

    return { probe: 'new connection', intervalMs, ownDelayMs: 1, samples }
  }

  #applicationSeries(fromMs: number, toMs: number): Series[] {
    if (!this.application) return []

    const fails = (atMs: number) =>
      this.#applicationOutages.some(
        (outage) =>
          atMs >= outage.fromMs && atMs < outage.toMs && (atMs / intervalMs) % outage.every === 0,
      )

    const samples = this.#series(fromMs, toMs).samples.map(({ atMs }) => ({
      atMs,
      tookMs: 2,
      ok: !fails(atMs),
    }))

    return [{ probe: this.application.url, application: true, intervalMs, ownDelayMs: 1, samples }]
  }

  async open(spec: FaultSpec): Promise<ActiveFault> {
    const script = this.scripts[spec.id] ?? {}
    const state: { script: FakeFaultEffects; brokenMs?: number; revertedMs?: number } = { script }
    this.#open = state
    this.calls.push(`open ${spec.id}`)

    return {
      prepare: async () => undefined,
      inject: async () => {
        if (script.injectFails) throw new Error(script.injectFails)

        const atMs = monotonicMs()
        state.brokenMs = atMs
        if (script.outageMs) this.#outages.push({ fromMs: atMs, toMs: atMs + script.outageMs })

        const { outageMs = 0, every = 1 } = script.application ?? {}
        this.#applicationOutages.push({ fromMs: atMs, toMs: atMs + outageMs, every })
        this.calls.push(`inject ${spec.id}`)
        script.onInject?.()

        return { atMs }
      },
      awaitEffect: async () => ({
        proven: script.proven ?? true,
        says: script.proven === false ? 'pid 7 still there' : 'pid 7 gone',
        atMs: monotonicMs(),
      }),
      undo: async () => {
        const atMs = monotonicMs()
        for (const outage of [...this.#outages, ...this.#applicationOutages]) {
          outage.toMs = Math.min(outage.toMs, atMs + 60)
        }
        this.calls.push(`undo ${spec.id}`)

        return { atMs }
      },
      awaitUndone: async () => {
        state.revertedMs = monotonicMs()
        return { proven: script.undoProven ?? true, says: 'pid 9 runs', atMs: state.revertedMs }
      },
    }
  }

  predict(spec: FaultSpec): ReturnType<DrillEnvironment['predict']> {
    const worstMs = spec.control === 'must-fail' ? null : 150
    return { headline: { probe: 'new connection', worstMs, formula: 'fixed' }, budgets: {} }
  }

  limitClients(): ReturnType<DrillEnvironment['limitClients']> {
    return { 'new connection': { ms: 150, because: 'fixed' } }
  }

  async isNodeReady(): Promise<boolean> {
    const { brokenMs = Number.POSITIVE_INFINITY, script } = this.#open ?? {}
    return monotonicMs() < brokenMs + (script?.reactionMs ?? 0)
  }

  async readObjects(): ReturnType<DrillEnvironment['readObjects']> {
    return this.objects
  }

  #runChecks(): CheckResult[] {
    const state = this.#open
    const backMs =
      state?.revertedMs === undefined
        ? Number.NEGATIVE_INFINITY
        : state.revertedMs + (state.script.redundancyMs ?? 0)
    const passes = this.healthy && monotonicMs() >= backMs

    return [
      {
        id: 'etcd/members',
        claim: 'all members vote',
        verdict: passes ? 'True' : 'False',
        evidence: passes ? '3 of 3' : '2 of 3',
      },
    ]
  }

  async check(only?: readonly string[]): Promise<CheckResult[]> {
    if (!only) return this.#runChecks()

    const failingChecks = this.#open?.script.failingChecks ?? []
    return only.map((id) => ({
      id,
      claim: id,
      verdict: failingChecks.includes(id) ? 'False' : 'True',
      evidence: '',
    }))
  }

  async waitForChecks(
    deadlineMs: number,
    signal: AbortSignal,
  ): Promise<{ ok: boolean; results: CheckResult[] }> {
    const endMs = monotonicMs() + Math.min(deadlineMs, 400)
    for (;;) {
      if (signal.aborted) throw signal.reason

      const results = this.#runChecks()
      const ok = results.every((result) => result.verdict === 'True')
      if (ok || monotonicMs() > endMs) return { ok, results }

      await new Promise((resolve) => setTimeout(resolve, 10))
    }
  }

  finalSources(): ReturnType<DrillEnvironment['finalSources']> {
    return ['apiserver cp-1', 'etcd cp-1', 'etcd cp-2'].map((name) => ({
      name,
      read: async () => {
        const { final } = this.#set ?? { final: { source: name, revision: 0, items: {} } }
        const items = { ...final.items }
        const first = Object.keys(items)[0]
        if (this.#open?.script.losesWrite && name === 'etcd cp-2' && first) delete items[first]

        const reportedItems = name.startsWith('etcd')
          ? Object.fromEntries(
              Object.entries(items).map(([key, { revision }]) => [key, { revision }]),
            )
          : items
        return { source: name, revision: final.revision, items: reportedItems }
      },
    }))
  }

  async hashes(): ReturnType<DrillEnvironment['hashes']> {
    return ['cp-1', 'cp-2'].map((member) => ({ member, revision: this.#revision, hash: 'abc' }))
  }

  async undoOpenFaults(): ReturnType<DrillEnvironment['undoOpenFaults']> {
    this.calls.push('undo open faults')
    const leftovers = this.leftovers
    this.leftovers = leftovers.filter((leftover) => !leftover.ok)
    return leftovers
  }
}
