import { readFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { describe, expect, it } from 'vitest'
import { defaultCluster } from '../../src/config/init.js'
import { chooseVictims } from '../../src/drill/choose-victims.js'
import { findLocalMachines } from '../../src/drill/faults/local-machines.js'
import { createPredictor } from '../../src/drill/outage-limits.js'
import { planDrill } from '../../src/drill/plan-drill.js'
import { buildApiState, toCluster } from './kubeconfig/support/api-state.js'

const apiOnly = (nodes: string) => toCluster(buildApiState(nodes))

const plan = (cluster, select = {}, hostsState = {}) =>
  planDrill(
    cluster,
    false,
    select,
    createPredictor(cluster, {}),
    {},
    { hasPowerSwitch: true, ...hostsState },
  )

/** Each fault with the sets of machines that it can choose. */
const listLosses = (...args) =>
  plan(...args)
    .steps.filter(({ allowedVictims }) => allowedVictims)
    .map(({ spec, allowedVictims }) => `${spec.id} ${allowedVictims.join(' or ')}`)

describe('with only a kubeconfig', () => {
  it('loses the machines of a zone with the majority one by one', () => {
    expect(listLosses(apiOnly('cp-1@a cp-2@a cp-3@b w-1@b w-2'))).toEqual([
      'control-plane-power cp-1 or cp-2 or cp-3',
      'worker-power w-1 or w-2',
      'zone-power cp-3,w-1',
      'machine-power cp-1',
      'machine-power cp-2',
      'machine-power w-2',
    ])
  })

  it.each(['cp-1 w-1', 'cp-1 cp-2 w-1'])('takes no control plane from %s unless asked', (nodes) => {
    const only = [
      'machine',
      'control-plane-power',
      'machine-power',
      'control-planes-lost',
      'everything-power',
    ]

    expect(listLosses(apiOnly(nodes), { only }).join()).not.toContain('cp-')
    expect(listLosses(apiOnly(nodes), { only, loseQuorum: true })).toContain('machine-power cp-1')
  })

  it('loses the workers one by one if theirs is the only zone', () => {
    expect(listLosses(apiOnly('cp-1 w-1@a w-2@a'))).toEqual([
      'worker-power w-1 or w-2',
      'machine-power w-1',
      'machine-power w-2',
    ])
  })

  it('never takes the machine on which quorate runs, even if it leads', async () => {
    const cluster = apiOnly('cp-1@a cp-2@b cp-3@c w-1@a')
    const args = [cluster, { loseQuorum: true }, { localMachines: ['cp-1'] }]
    const { steps, leftOut } = plan(...args)

    expect(listLosses(...args).join()).not.toContain('cp-1')
    expect(leftOut[0]).toMatchObject({ id: 'zone-power', because: 'quorate itself runs on cp-1' })

    const measurement = {
      roles: async () => ({ controllerManager: 'cp-1', apiServers: [], dns: [] }),
    }
    const victims = await chooseVictims(
      cluster,
      measurement,
      steps[1],
      () => 0,
      new AbortController().signal,
    )
    expect(victims.map(({ name }) => name)).toEqual(['cp-2'])
  })

  it('takes no second control plane from an unhealthy cluster', () => {
    const failing = [{ id: 'control-plane/ready', evidence: 'cp-1 is not ready' }]
    expect(listLosses(apiOnly('cp-1 cp-2 cp-3 w-1'), {}, { failing })).toEqual(['worker-power w-1'])
  })

  it('says why a named fault cannot run', () => {
    expect(plan(apiOnly('w-1'), { only: ['etcd-leader-kill'] }).leftOut).toMatchObject([
      { id: 'etcd-leader-kill', because: 'it needs SSH access to the machines' },
    ])
  })
})

describe('with SSH', () => {
  const cluster = defaultCluster()

  it('cuts machines off only by name, and turns none off without a switch', () => {
    const hostsState = { hasPowerSwitch: false }

    expect(listLosses(cluster, { only: ['network', 'machine'] }, hostsState)).toEqual([])
    expect(listLosses(cluster, { only: ['worker-isolated', 'worker-power'] }, hostsState)).toEqual([
      'worker-isolated w-1 or w-2',
    ])
  })

  it('loses one of two control planes only if etcd runs elsewhere', () => {
    const select = { only: ['machine-power'] }
    const withRoles = (roles: Record<string, string[]>) => ({
      ...cluster,
      machines: cluster.machines.map((machine) => ({
        ...machine,
        roles: roles[machine.name] ?? machine.roles,
      })),
    })

    const [member, server] = [['etcd'], ['control-plane']]
    const separate = {
      'cp-1': server,
      'cp-2': server,
      'cp-3': member,
      'w-1': member,
      'w-2': member,
    }
    expect(listLosses(withRoles(separate), select)).toContain('machine-power cp-1')
    expect(listLosses(withRoles({ 'cp-3': ['worker'] }), select)).not.toContain(
      'machine-power cp-1',
    )
  })

  it('loses all control planes only by name and with --lose-quorum', () => {
    const only = ['control-planes-lost']

    expect(listLosses(cluster, { only: ['machine'], loseQuorum: true }).join()).not.toContain(
      '-lost',
    )
    expect(listLosses(cluster, { only })).toEqual([])
    expect(listLosses(cluster, { only, loseQuorum: true })).toEqual([
      'control-planes-lost cp-1,cp-2,cp-3',
    ])
  })
})

it('recognises this computer by its boot ID, an address or its name', async () => {
  const bootId = readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
  const local = [
    { name: 'by-boot', address: '', bootId },
    { name: 'by-address', address: '127.0.0.1' },
    { name: hostname().toUpperCase(), address: '' },
  ]

  expect(
    await findLocalMachines([...local, { name: 'another', address: '', bootId: 'x' }]),
  ).toEqual(local.map(({ name }) => name))
})
