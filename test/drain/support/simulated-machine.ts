import { setTimeout as sleep } from 'node:timers/promises'
import { expect, vi } from 'vitest'
import { tolerationMs } from './control-plane.js'
import type { Kubelet } from './kubelet.js'
import { goodImage } from './manifests.js'
import type { PodWatch } from './pod-watch.js'
import type { ScenarioCluster } from './scenario-cluster.js'

const rebootMs = tolerationMs + 1000

/** A kubelet reports its node before its pods, which until then have their old status. */
const podReportDelayMs = 1000

/** Answers the commands that a drain and a reboot send to the machine of a node. */
export class SimulatedMachine {
  static readonly firstBootId = 'first'

  readonly name: string
  /** Undefined while the machine is off. */
  bootId: string | undefined = SimulatedMachine.firstBootId

  constructor(
    private readonly cluster: ScenarioCluster,
    private readonly kubelet: Kubelet,
    private readonly watch: PodWatch,
    private readonly log: (line: string) => void,
  ) {
    this.name = kubelet.node
  }

  async exec(command: readonly string[]) {
    return this.sh(command.join(' '))
  }

  async sh(script: string) {
    if (!this.bootId) throw new Error(`${this.name} does not respond`)

    if (script.includes('systemctl reboot')) {
      this.reboot().catch(this.cluster.onError)
      return { exit: 0, stdout: '' }
    }
    if (script.includes('boot_id')) return { exit: 0, stdout: this.bootId }
    if (script.includes('images ls')) return { exit: 0, stdout: `${goodImage}\n` }

    return { exit: 127, stdout: '' }
  }

  private async reboot(): Promise<void> {
    const { clock, scenario, signal } = this.cluster

    this.bootId = undefined
    this.kubelet.powerOff()
    await this.watch.catchUp()
    this.log(`${this.name} stops`)
    this.watch.notePowerOff(this.name)

    if (scenario.isRebootSlow) await this.reportNode('Unknown')
    clock.noteActivity(rebootMs)
    await sleep(rebootMs)

    this.bootId = 'second'
    this.log(`${this.name} is back`)
    await this.reportNode('True')

    await sleep(podReportDelayMs)
    if (!signal.aborted) await this.kubelet.boot()
  }

  /** Sets the condition Ready, and waits until the node controller has changed the taints. */
  private async reportNode(ready: 'True' | 'Unknown'): Promise<void> {
    const { client, clock } = this.cluster
    const path = `/api/v1/nodes/${this.name}`
    const time = new Date().toISOString()

    const conditions = [
      { type: 'Ready', status: ready, lastHeartbeatTime: time, lastTransitionTime: time },
    ]
    await client.patch(`${path}/status`, {
      status: { conditions, nodeInfo: { bootID: this.bootId } },
    })

    const requireTaints = async (): Promise<void> => {
      clock.noteActivity()
      const { taints = [] } = (await client.get(path)).spec
      const effects = taints
        .filter(({ key }) => key === 'node.kubernetes.io/unreachable')
        .map(({ effect }) => effect)

      expect(effects.sort()).toEqual(ready === 'True' ? [] : ['NoExecute', 'NoSchedule'])
    }

    await vi.waitFor(requireTaints, { timeout: 120_000, interval: 400 })
  }
}
