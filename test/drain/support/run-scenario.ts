import { setTimeout as sleep } from 'node:timers/promises'
import { movePods } from '../../../src/steps/move-pods.js'
import { previewDrain } from '../../../src/steps/preview-drain.js'
import { buildRebootWork } from '../../../src/steps/reboot.js'
import type { ControlPlane } from './control-plane.js'
import { checkAnnouncements, checkFailure, checkSuccess } from './final-checks.js'
import { PodWatch } from './pod-watch.js'
import { QuorateProcess } from './quorate-process.js'
import type { Scenario } from './scenario.js'
import { ScenarioCluster } from './scenario-cluster.js'
import { SimulatedMachine } from './simulated-machine.js'

/** A step that has ended may have left a controller with work that does harm. */
const aftermathMs = 1000

const describeProblem = ({ code, data }): string => `${code} ${JSON.stringify(data)}`

const describeFailure = (error): string => {
  if (error instanceof AggregateError) return error.errors.map(describeFailure).join('; ')
  return error.problem ? describeProblem(error.problem) : (error.stack ?? String(error))
}

/** Sets up a scenario, lets quorate plan and do its work, and collects the rules that it breaks. */
export class ScenarioRun {
  readonly cluster: ScenarioCluster
  readonly watch: PodWatch
  outcome: 'succeeded' | 'refused' | 'failed'
  /** Why the command was refused, or has failed. */
  reason = ''
  /** What the plans have announced. */
  readonly notes: string[] = []
  readonly disruptions = []
  /** The first violation of each rule. */
  readonly violations = new Map<string, string>()
  /** The `spec` of each controller before and after the command, by name. */
  readonly specs = { before: {}, after: {} }
  readonly processes: QuorateProcess[] = []

  private machines: SimulatedMachine[] = []
  private readonly history: string[] = []
  private startedMs = performance.now()

  constructor(
    controlPlane: ControlPlane,
    namespace: string,
    readonly scenario: Scenario,
  ) {
    this.cluster = new ScenarioCluster(controlPlane, namespace, scenario)
    this.watch = new PodWatch(this.cluster, this.report, this.log)
  }

  readonly report = (rule: string, detail: string): void => {
    if (this.violations.has(rule)) return

    this.violations.set(rule, detail)
    this.log(`VIOLATION of "${rule}": ${detail}`)
  }

  private readonly log = (line: string): void => {
    const seconds = (performance.now() - this.startedMs) / 1000
    this.history.push(`${seconds.toFixed(1).padStart(6)} s  ${line}`)
  }

  /** The scenario, and everything that has happened in it. */
  describe(): string {
    const { workloads, ...settings } = this.scenario
    const scenario = [settings, ...workloads].map((part) => JSON.stringify(part))

    return [...scenario, ...this.history].join('\n')
  }

  async execute(): Promise<void> {
    const { cluster, watch } = this

    try {
      await cluster.setUp()
      this.machines = cluster.kubelets.map(
        (kubelet) => new SimulatedMachine(cluster, kubelet, watch, this.log),
      )
      this.specs.before = await this.readSpecs()
      this.startedMs = performance.now()
      await watch.start()
      await cluster.beginActivities()

      const { isKilled } = await this.runCommand(this.scenario.killedAfter)
      if (isKilled) await this.runCommand()
      this.log(`the command has ${this.outcome} ${this.reason}`)

      if (this.outcome === 'succeeded') await checkSuccess(this)
      else await checkFailure(this)

      await sleep(aftermathMs)
      await watch.catchUp()
      checkAnnouncements(this)
      this.specs.after = await this.readSpecs()

      if (cluster.errors.length > 0) throw cluster.errors[0]
    } finally {
      for (const process of this.processes) process.close()
      await cluster.stop()
    }
  }

  private async readSpecs() {
    const specs = {}
    for (const workload of this.scenario.workloads) {
      specs[workload.name] = (await this.cluster.readController(workload)).spec
    }

    return specs
  }

  private async runCommand(killedAfter?: Scenario['killedAfter']): Promise<QuorateProcess> {
    const process = new QuorateProcess(this.cluster, this.machines, killedAfter, this.log)
    this.processes.push(process)

    const targets = this.scenario.targets.map((index) => this.machines[index])
    const refusals = await Promise.all(targets.map((target) => this.plan(process, target)))
    const refused = targets.find((_, index) => refusals[index].length > 0)

    if (refused) {
      this.outcome = 'refused'
      this.reason = refusals.flat().join('; ')
      await this.checkRefusal(process, refused.name)
      return process
    }

    const results = await Promise.allSettled(targets.map((target) => this.work(process, target)))
    const errors = results.filter(({ status }) => status === 'rejected').map(({ reason }) => reason)
    this.outcome = errors.length === 0 ? 'succeeded' : 'failed'
    this.reason = errors.map(describeFailure).join('; ')

    return process
  }

  /** Returns the reasons for which the plan refuses. */
  private async plan(
    { ctx }: QuorateProcess,
    { name: node, bootId }: SimulatedMachine,
  ): Promise<string[]> {
    if (bootId !== SimulatedMachine.firstBootId) return []

    const preview = await previewDrain(ctx, node, { kind: this.scenario.kind })
    const { losses, obstacles, notes, disruptions = [] } = preview

    this.log(`the plan for ${node}: ${JSON.stringify({ disruptions, notes })}`)
    this.disruptions.push(...disruptions)
    this.notes.push(...notes)

    return [...losses.map(({ problem }) => problem), ...obstacles].map(describeProblem)
  }

  private async checkRefusal({ ctx, writes }: QuorateProcess, node: string): Promise<void> {
    const hasThrown = await movePods(ctx, node, 'step', { kind: this.scenario.kind }).then(
      () => false,
      () => !ctx.signal.aborted,
    )

    if (!hasThrown) this.report('refusal', 'the plan refuses, but the step does not')
    if (writes.length > 0) this.report('refusal', `the refused step has sent ${writes.join(', ')}`)
  }

  private async work({ ctx }: QuorateProcess, { name }: SimulatedMachine): Promise<void> {
    if (this.scenario.kind === 'drain') {
      await movePods(ctx, name, 'step', { kind: 'drain' })
      return
    }

    await buildRebootWork({ before: { [name]: SimulatedMachine.firstBootId } }).run(ctx, name)
  }
}
