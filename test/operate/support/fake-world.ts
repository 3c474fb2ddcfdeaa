import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Cluster } from '../../../src/model/cluster.js'
import type { Emit } from '../../../src/model/event.js'
import { openSession, type Session } from '../../../src/operate/access/session.js'
import type { StepTree } from '../../../src/operate/change/engine.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { uploadStamp } from '../../../src/steps/binaries.js'
import { etcdWalPath, memberStamp } from '../../../src/steps/etcd.js'
import { balancerBinaryPaths } from '../../../src/steps/packaged-binaries.js'
import { stampPath } from '../../../src/steps/stamp.js'
import type { StepWork } from '../../../src/steps/step.js'
import { balancerConfigPaths } from '../../../src/steps/units.js'
import { type Keys, readKeys, writeKeys } from '../../pki/support/ready.js'
import { bootstrap } from '../../plan/support/bootstrap.js'
import { fakeFleet, type Responder } from '../../support/fake-machine.js'

const parseUnitNames = (text: string): string[] =>
  text.split(/\s+/).filter((word) => word.endsWith('.service') || word.endsWith('.socket'))

/**
 * Simulates the effect of the steps' scripts on systemd and etcdutl, and reports the resulting
 * facts like a real machine. Everything except these two tools is real.
 */
const createResponder =
  (units: Map<string, Set<string>>): Responder =>
  (script, machine) => {
    const activeUnits = units.get(machine.name) ?? new Set<string>()
    units.set(machine.name, activeUnits)
    if (script.includes('echo "clock')) {
      const digests = Object.entries(machine.digests()).map(
        ([path, digest]) => `${digest}  ${path}`,
      )
      const present = machine.files.has(memberStamp) ? [`present ${etcdWalPath}`] : []
      const states = [...activeUnits].flatMap((unit) => [`Id=${unit}`, 'ActiveState=active'])
      const clock = `clock ${Date.now()}000000`

      const lines = [
        clock,
        `hostname ${machine.name}`,
        'cpus 2',
        'memory 4000000',
        'disk 50000000000',
        'ip []',
        ...states,
        ...digests,
        ...present,
        ...balancerConfigPaths
          .filter((path) => machine.files.has(path))
          .map((path) => `written ${path}`),
        ...balancerBinaryPaths.map((path) => `present ${path}`),
        clock,
      ]

      return { stdout: `${lines.join('\n')}\n` }
    }

    if (script.startsWith('# guest/install/install-binaries.sh')) {
      const stamp = machine.files.get(uploadStamp)
      if (stamp) machine.files.set(stampPath('bundle'), stamp)
      machine.files.delete(uploadStamp)
    }

    for (const line of script.split('\n')) {
      if (/systemctl (start|restart|enable --now)/.test(line)) {
        for (const unit of parseUnitNames(line)) activeUnits.add(unit)
      }
      if (/systemctl (stop|disable --now)/.test(line)) {
        for (const unit of parseUnitNames(line)) activeUnits.delete(unit)
      }

      const removal = /^rm -f (\/var\/lib\/quorate\/\S+)/.exec(line)
      if (removal?.[1]) machine.files.delete(removal[1])
    }

    // The parameters of a guest script are variables at its start.
    for (const unit of parseUnitNames(/^units='?([^'\n]*)/m.exec(script)?.[1] ?? '')) {
      activeUnits.add(unit)
    }
    for (const path of /^manifests='?([^'\n]*)/m.exec(script)?.[1]?.split(' ') ?? []) {
      machine.files.set(path, { content: Buffer.from(path), mode: 0o600 })
    }
    if (script.includes('kubeadm init')) {
      activeUnits.add('kubelet.service').add('containerd.service')
    }
    if (script.includes('etcdutl snapshot restore')) {
      machine.files.set(memberStamp, { content: Buffer.from(machine.name), mode: 0o600 })
    }

    return {}
  }

export interface World {
  session(readOnly?: boolean, dataLost?: readonly string[]): Promise<Session>
  /** The build tree. Steps that need an API or etcd are simulated, because there is none. */
  tree: StepTree
  /** From now on, no machine responds. */
  disconnect(): void
  remove(): void
}

/**
 * Keys of the previous world, which the next one continues to use: issuing all certificates again
 * would take most of the time.
 */
let keys: Keys = new Map()

/** A cluster of fake machines with a temporary state directory. */
export const fakeWorld = (cluster: Cluster, emit: Emit = () => {}): World => {
  const root = mkdtempSync(join(tmpdir(), 'quorate-world-'))
  const state = getStateDir(cluster.name, 'hosts', root)
  const units = new Map<string, Set<string>>()
  let connected = true
  const responder = createResponder(units)
  const fleet = fakeFleet(cluster.machines, (...request) =>
    connected ? responder(...request) : { exit: 255, stderr: 'connection refused' },
  )
  const completedSteps = new Set<string>()

  const simulateStep = (id: string): StepWork => ({
    observe: async (_, machine) =>
      completedSteps.has(`${id}/${machine}`)
        ? { state: 'done' }
        : { state: 'todo', reason: 'not yet' },
    run: async (_, machine) => void completedSteps.add(`${id}/${machine}`),
  })

  const simulatedPhases = [
    'etcd/promote',
    'etcd/retire',
    'etcd/usable',
    'balancer/external',
    'control-plane/answer',
    'cluster/nodes',
    'cluster/kubeadm',
    'cluster/objects',
    'claims/hold',
    'dns/placement',
  ]

  return {
    session: (readOnly = false, dataLost = []) => {
      if (!readOnly && !existsSync(state.pki)) writeKeys(state.pki, keys)
      return openSession(
        { cluster, fleet, state },
        {
          emit,
          bundleDigest: 'bundle',
          readOnly,
          dataLost,
          upload: async (name) =>
            void (await fleet.machine(name).write([{ path: uploadStamp, content: 'bundle\n' }])),
        },
      )
    },
    tree: {
      stages: bootstrap,
      work: Object.fromEntries(simulatedPhases.map((id) => [id, simulateStep(id)])),
    },
    disconnect: () => {
      connected = false
    },
    remove: () => {
      if (existsSync(state.pki)) keys = readKeys(state.pki)
      rmSync(root, { recursive: true, force: true })
    },
  }
}
