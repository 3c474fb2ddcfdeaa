import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { openLab } from '../../../src/lab/lab.js'
import { buildNsenterPrefix } from '../../../src/lab/network.js'
import { clusters, machine } from '../../support/lab/clusters.js'
import { inOrder } from '../../support/lab/in-order.js'
import { labImage, labState, machinesOnly } from '../../support/lab/lab-state.js'
import { servePowerSwitch } from '../../support/power/switch.js'

// Hosts that quorate manages lose whole machines. Zone a has the majority.
const name = 't-lose'
const machines = ['a', 'a', 'b'].map((zone, i) => ({
  ...machine(`m-${i + 1}`, 21 + i, ['control-plane', 'etcd', 'worker', 'balancer']),
  zone,
}))

const { root, clean } = labState(name)
const lab = openLab({ ...machinesOnly(name, 0, '10.99.0.0/24'), machines }, root)
const operator = clusters()
const power = servePowerSwitch(lab, operator.cwd)

const ssh = { user: 'root', identityFile: lab.paths.identity, knownHostsFile: lab.paths.knownHosts }
const file = operator.file(name, { ssh, machines })
const options = { prefix: buildNsenterPrefix(lab.paths) }

const expectZoneSurvived = async (id: string, flags: string[]): Promise<void> => {
  const { out, err } = await operator.ok(
    ['drill', file, '--only', id, ...flags, '--yes', name, '-o', 'json'],
    options,
  )
  console.log(err)

  expect(err).toContain(`m-3 (${id}): every workload keeps a ready replica`)
  expect(err).toContain('without m-1, m-2, no majority of the control planes is left')

  const zones = JSON.parse(out).domains.filter(({ kind }) => kind === 'zone')
  expect(zones.map(({ verdict }) => verdict)).toEqual(['not proven', 'proven'])
}

/** The prediction counts ready mirror pods, and a kubelet can take over a minute to report them. */
const waitForMirrorPods = async (): Promise<void> => {
  const get = ['get', 'pods', '-n', 'kube-system', '-l', 'tier=control-plane', '--no-headers']

  const countReadyPods = async (): Promise<number> => {
    const { out } = await operator.ok(['kubectl', '--file', file, '--', ...get], options)
    return out.match(/ 1\/1 /g)?.length ?? 0
  }

  await expect.poll(countReadyPods, { interval: 5000, timeout: 180_000 }).toBe(4 * machines.length)
}

inOrder()

beforeAll(async () => {
  const empty = join(operator.cwd, 'empty')
  mkdirSync(empty)

  const bare = { ...(await labImage()), layer: empty, containerd: empty, digest: 'nothing' }
  await lab.prepare(undefined, { pulls: false })
  await Promise.all(machines.map((host) => lab.boot(host.name, bare)))
  await operator.ok(['apply', file], options)
})

afterAll(async () => {
  await lab.fleet.close()
  await clean()
})

it('cuts off the zone that the cluster can spare', async () => {
  await waitForMirrorPods()
  await expectZoneSurvived('zone-isolated', [])
})

it('turns that zone off with the commands of the owner', async () => {
  await expectZoneSurvived('zone-power', power.flags)
  expect(power.calls).toEqual(['off m-3', 'on m-3'])
})

it('heal turns on the host that a killed drill has left off', async () => {
  const onEvent = (event, { pid }) => {
    if (event.fault === 'zone-power' && event.phase === 'hold') process.kill(pid, 'SIGKILL')
  }
  await operator.run(
    ['drill', file, '--only', 'zone-power', ...power.flags, '--yes', name, '-o', 'events'],
    { ...options, onEvent },
  )
  expect(await lab.isRunning('m-3')).toBe(false)

  const { out } = await operator.ok(['heal', file, ...power.flags], options)
  expect(out).toMatch(/m-3 .*turned on/)
  expect(await lab.isRunning('m-3')).toBe(true)
})
