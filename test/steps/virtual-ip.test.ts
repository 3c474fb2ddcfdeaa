import { expect, it } from 'vitest'
import type { FileSpec } from '../../src/model/managed-file.js'
import type { StepContext } from '../../src/steps/context.js'
import { introduceBalancers, releaseVirtualIp } from '../../src/steps/virtual-ip.js'
import { keepalivedConfigPath, renderKeepalived } from '../../src/virtual-ip/keepalived/config.js'
import { fast, named, stacked } from '../render/support/clusters.js'

const lb3 = { ...named(stacked(), 'lb-2'), name: 'lb-3', address: '10.99.0.13' }
const previousCluster = stacked()
const cluster = stacked({ machines: [...previousCluster.machines, lb3] })

/**
 * lb-1 and lb-2 run as in the previous file. `states` changes a machine: running, stopped, or
 * unreachable.
 */
const setUp = (
  states: Record<string, 'running' | 'stopped' | 'unreachable'> = {},
  inService = true,
  previousBalancers: string[] = [],
) => {
  const files = new Map(
    ['lb-1', 'lb-2'].map((name) => [
      name,
      renderKeepalived(previousCluster, named(previousCluster, name), fast, 'eth0'),
    ]),
  )

  const commands: string[] = []
  const getState = (name: string) => states[name] ?? (files.has(name) ? 'running' : 'stopped')
  const ctx = {
    cluster,
    previousBalancers,
    inService: async () => inService,
    facts: async (name: string) => {
      if (getState(name) === 'unreachable') throw new Error('no response')

      return {
        reachable: true,
        addresses: { eth0: name === 'cp-1' ? ['10.99.0.10/32'] : [] },
        units: { 'keepalived.service': getState(name) === 'running' ? 'active' : 'inactive' },
        written: [keepalivedConfigPath],
      }
    },
    invalidateCache: () => {},
    fleet: {
      machine: (name: string) => ({
        read: async (path: string) => (path === keepalivedConfigPath ? files.get(name) : undefined),
        write: async ([file]: FileSpec[]) => files.set(name, String(file?.content)),
        sh: async (script: string) => commands.push(`${name}: ${script}`),
      }),
    },
  } as unknown as StepContext

  return {
    ctx,
    files,
    commands,
    state: async () => (await introduceBalancers.observe(ctx, '')).state,
  }
}

it('running load balancers get the address of a new one, which has not started', async () => {
  const { ctx, files, commands, state } = setUp()
  expect(await state()).toBe('todo')

  await introduceBalancers.run(ctx, '')
  expect(commands).toEqual(
    ['lb-1', 'lb-2'].map((name) => `${name}: systemctl reload keepalived.service`),
  )
  expect([...files]).toEqual(
    ['lb-1', 'lb-2'].map((name) => [
      name,
      renderKeepalived(cluster, named(cluster, name), fast, 'eth0'),
    ]),
  )
})

it('an unreachable load balancer does not block the update of the others', async () => {
  const { ctx, commands } = setUp({ 'lb-1': 'unreachable' })

  await introduceBalancers.run(ctx, '')

  expect(commands).toEqual(['lb-2: systemctl reload keepalived.service'])
})

it.each([
  ['all run', setUp({ 'lb-3': 'running' })],
  ['none runs', setUp({ 'lb-1': 'stopped', 'lb-2': 'stopped' })],
  ['the cluster is created', setUp({}, false)],
])('nothing changes if %s', async (_, { state }) => {
  expect(await state()).toBe('done')
})

it('machines that lose the role stop before the others forget them, the one with the virtual IP last', async () => {
  const running = { 'cp-1': 'running', 'cp-2': 'running', 'cp-3': 'stopped' } as const
  const { ctx, commands } = setUp(running, true, ['cp-1', 'cp-2', 'cp-3'])
  expect(await releaseVirtualIp.observe(ctx, '')).toMatchObject({
    state: 'todo',
    interrupts: ['entry'],
  })

  await releaseVirtualIp.run(ctx, '')
  expect(commands.map((command) => command.slice(0, 4))).toEqual(['cp-2', 'cp-1'])

  // Nobody else has the address.
  const withoutOtherBalancers = setUp({ ...running, 'lb-1': 'stopped', 'lb-2': 'stopped' }, true, [
    'cp-1',
    'cp-2',
  ])
  expect(await releaseVirtualIp.observe(withoutOtherBalancers.ctx, '')).toEqual({ state: 'done' })
})
