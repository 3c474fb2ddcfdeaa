import { describe, expect, it } from 'vitest'
import { addonStage, componentRemovalStage } from '../../src/features/addons/plan.js'
import { hardeningStage } from '../../src/features/hardening/plan.js'
import { proxyModeStage } from '../../src/features/proxy-mode/plan.js'
import { backupStage, takeoverStage } from '../../src/features/takeover/plan.js'
import type { Cluster, MachineSpec, Role } from '../../src/model/cluster.js'
import { registrationStage } from '../../src/operate/reconcile/machines/deleted-nodes.js'
import { removalStages } from '../../src/plan/cluster-removal-phases.js'
import { withConsequences } from '../../src/plan/consequences.js'
import { buildEtcdSpaceStage } from '../../src/plan/etcd-space-phases.js'
import { expandStages, sortByDependencies } from '../../src/plan/expand.js'
import { buildMachineRemovalStage } from '../../src/plan/machine-removal-phases.js'
import { phaseIds } from '../../src/plan/phase-ids.js'
import { imagesStage, labStage } from '../../src/plan/phases.js'
import { rebootStages } from '../../src/plan/reboot-phases.js'
import { recoveryStages } from '../../src/plan/recovery-phases.js'
import { postRestoreStages, restoreStages } from '../../src/plan/restore-phases.js'
import { demo } from '../support/demo.js'
import { bootstrap } from './support/bootstrap.js'

const machine = (name: string, i: number, ...roles: Role[]): MachineSpec => ({
  name,
  address: `10.99.0.${i}`,
  roles,
})

const cluster = (machines: MachineSpec[], overrides: Partial<Cluster> = {}): Cluster => ({
  ...demo,
  machines,
  ...overrides,
})

const stacked = cluster([
  machine('lb-1', 11, 'balancer'),
  machine('lb-2', 12, 'balancer'),
  machine('cp-1', 21, 'control-plane', 'etcd'),
  machine('cp-2', 22, 'control-plane', 'etcd'),
  machine('cp-3', 23, 'control-plane', 'etcd'),
  machine('w-1', 31, 'worker'),
])

describe('expand', () => {
  it('starts all control planes in parallel', () => {
    const starts = expandStages(stacked, bootstrap).filter(
      (slot) => slot.phase === 'control-plane/start',
    )
    expect(starts).toHaveLength(3)
    for (const start of starts) {
      expect(start.needs.every((need) => need.endsWith(start.machine ?? '?'))).toBe(true)
    }
  })

  it("runs etcd as a service only on its own machines, and not at all if it is the user's", () => {
    const separateEtcd = cluster([
      machine('e-1', 41, 'etcd'),
      machine('cp-1', 21, 'control-plane'),
      machine('w-1', 31, 'worker'),
    ])

    expect(expandStages(separateEtcd, bootstrap).map((slot) => slot.id)).toContain('etcd/start/e-1')
    expect(expandStages(stacked, bootstrap).some((slot) => slot.phase === 'etcd/start')).toBe(false)

    const externalEtcd = cluster([machine('cp-1', 21, 'control-plane')], {
      etcd: {
        external: { endpoints: ['https://e:2379'], caFile: 'a', certFile: 'b', keyFile: 'c' },
      },
    })

    expect(
      new Set(
        expandStages(externalEtcd, bootstrap)
          .map((slot) => slot.phase)
          .filter((id) => id.startsWith('etcd/')),
      ),
    ).toEqual(new Set(['etcd/usable']))
  })

  it('creates a hosted control plane in its host cluster after etcd, and nothing of it on machines', () => {
    const host = stacked
    const guest = cluster([machine('e-1', 41, 'etcd'), machine('g-1', 51, 'worker')], {
      name: 'guest',
      balancer: 'node-local',
      hosted: {
        host,
        hostFile: '/host.yaml',
        replicas: 3,
        service: { type: 'NodePort', port: 30443 },
      },
    })

    const slots = expandStages(guest, bootstrap)
    const phases = new Set(slots.map((slot) => slot.phase))
    for (const id of [
      'hosted/host',
      'hosted/images',
      'hosted/version',
      'hosted/routes',
      'hosted/declare',
      'control-plane/answer',
    ]) {
      expect(phases).toContain(id)
    }

    for (const id of ['control-plane/start', 'cluster/kubeadm', 'balancer/external']) {
      expect(phases).not.toContain(id)
    }
    expect(slots.find((slot) => slot.id === 'hosted/declare')?.needs).toEqual([
      'hosted/version',
      'etcd/start/e-1',
    ])
    expect(slots.find((slot) => slot.id === 'control-plane/answer')?.needs).toEqual([
      'hosted/declare',
      'etcd/start/e-1',
    ])
    expect(slots.find((slot) => slot.id === 'cluster/objects')?.needs).toContain(
      'cluster/nodes-first',
    )
    // The host cluster must respond before any machine is changed.
    expect(slots.find((slot) => slot.id === 'machines/upload/g-1')?.needs).toContain('hosted/host')
    expect(expandStages(host, bootstrap).some((slot) => slot.phase.startsWith('hosted/'))).toBe(
      false,
    )
  })

  it('ends with the checks and the placement of CoreDNS', () => {
    for (const spec of [
      stacked,
      cluster([machine('all', 21, 'control-plane', 'etcd', 'worker')], { balancer: 'external' }),
    ]) {
      expect(expandStages(spec, bootstrap).slice(-2)).toMatchObject([
        { id: 'claims/hold' },
        { id: 'dns/placement', needs: ['claims/hold'] },
      ])
    }
  })

  it.each([
    ['nodes/drain/w-1', 'todo', bootstrap],
    ['reboot/machine/w-1', 'todo', rebootStages(new Set(['w-1']))],
    ['machines/configure/lb-1', 'done', bootstrap],
  ])('after %s, plans the placement of CoreDNS as %s', (pendingId, state, stages) => {
    const slots = expandStages(stacked, stages)
    const steps = slots.map((slot) => ({ ...slot, state: slot.id === pendingId ? 'todo' : 'done' }))

    expect(withConsequences(steps, slots).at(-1)).toMatchObject({ id: 'dns/placement', state })
  })

  it('knows the ids of exactly the phases that these trees define in their areas, so that no dependency names a phase that never runs', () => {
    const trees = [
      labStage,
      imagesStage,
      backupStage,
      addonStage,
      buildEtcdSpaceStage(false),
      proxyModeStage,
      registrationStage,
      hardeningStage(stacked),
      componentRemovalStage,
      buildMachineRemovalStage(stacked, []),
      bootstrap,
      restoreStages,
      postRestoreStages,
      removalStages,
    ]

    const phases = [
      ...trees,
      recoveryStages('cp-1', []),
      [takeoverStage({ machines: [], releasesPort: false })],
    ]
      .flat()
      .flatMap((stage) => stage.phases)

    const definedIds = phases.map(({ id }) => id)
    const getArea = (id: string): string | undefined => id.split('/')[0]
    expect([...definedIds].sort()).toEqual(
      phaseIds.filter((id) => definedIds.map(getArea).includes(getArea(id))),
    )

    for (const { id, needs } of phases) {
      for (const need of needs) expect(definedIds, `a dependency of ${id}`).toContain(need.phase)
    }
  })

  it('reports cycles and unknown dependencies', () => {
    expect(() =>
      sortByDependencies([
        { id: 'a', needs: ['b'] },
        { id: 'b', needs: ['a'] },
      ]),
    ).toThrow('a, b')
    expect(() => sortByDependencies([{ id: 'a', needs: ['ghost'] }])).toThrow('ghost')
  })
})
