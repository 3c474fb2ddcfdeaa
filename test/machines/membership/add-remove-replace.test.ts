import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { defaults } from '../../../src/config/defaults.js'
import { addMachines, removeMachines } from '../../../src/config/edit-machines.js'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { labPaths } from '../../../src/lab/paths.js'
import type { Event } from '../../../src/model/event.js'
import type { Plan } from '../../../src/model/plan.js'
import { agnhostImage } from '../../../src/render/probe.js'
import { clusters, machine, started } from '../../support/lab/clusters.js'
import { startWriter } from '../../support/lab/writer.js'

const name = 't-machines-verbs'
const lab = clusters(name)
const { state, write, run, ok, killedAt, kubectl, ssh, settled, down } = lab
const file = write(
  name,
  renderInitialClusterFile({ name, controlPlanes: 3, workers: 2, balancers: 0, zones: 3 }),
)

const web = {
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name: 'web', namespace: 'default' },
  spec: {
    replicas: 2,
    selector: { matchLabels: { app: 'web' } },
    template: {
      metadata: { labels: { app: 'web' } },
      spec: {
        containers: [{ name: 'web', image: agnhostImage(defaults), args: ['netexec'] }],
        terminationGracePeriodSeconds: 2,
      },
    },
  },
}

const hasProgressed =
  (done: number, unit: string) =>
  (event: Event): boolean =>
    event.type === 'step.progress' && event.unit === unit && event.done >= done

const listPodNodes = async (): Promise<string[]> => {
  const { out } = await kubectl(file, 'get', 'pods', '-o', 'jsonpath={.items[*].spec.nodeName}')
  return out.trim().split(/\s+/)
}

const keepalived = '/etc/keepalived/keepalived.conf'
const controlPlanes = ['cp-1', 'cp-2', 'cp-3']

const runOnControlPlanes = (script: string) =>
  Promise.all(controlPlanes.map((machine) => ssh(file, machine, script)))

/** Machines that have this virtual IP. */
const listHolders = async (address: string): Promise<string[]> => {
  const machines = ['lb-1', ...controlPlanes]
  const outputs = await Promise.all(machines.map((machine) => ssh(file, machine, 'ip -4 address')))
  return machines.filter((_, i) => outputs[i]?.includes(`${address}/32`))
}

/**
 * Lets cp-1 return with an earlier configuration, in which lb-1 is unknown, while lb-1 has the
 * virtual IP. Returns all holders.
 */
const holdersAfterReturn = async (address: string, oldConfig: string): Promise<string[]> => {
  const [current = ''] = await runOnControlPlanes(`cat ${keepalived}; systemctl stop keepalived`)
  await expect.poll(() => listHolders(address), { timeout: 10_000 }).toEqual(['lb-1'])

  const returnWith = (config: string) =>
    ssh(file, 'cp-1', `cat > ${keepalived} << 'end'\n${config}end\nsystemctl restart keepalived`)

  await returnWith(oldConfig)
  await setTimeout(3000)

  const holders = await listHolders(address)
  await returnWith(current)
  await runOnControlPlanes('systemctl start keepalived')
  return holders
}

const readBootId = (machine: string): Promise<string> =>
  ssh(file, machine, 'cat /proc/sys/kernel/random/boot_id')

/** The events that show in which part of a command requests have failed, one on each line. */
const describeFailedRequests = (events: readonly Event[]): string =>
  events
    .filter((event) => event.type !== 'clients.sampled' || event.recent.failed > 0)
    .filter(({ type }) => /^(step|clients)\./.test(type))
    .map((event) => JSON.stringify(event))
    .join('\n')

/** Each command is killed once and then repeated, as a user would do. */
describe('machines of a cluster in service', () => {
  it('are drained and uncordoned', async () => {
    await ok(['up', file])
    await kubectl(file, 'apply', '-f', write('web', JSON.stringify(web)))
    await kubectl(file, 'rollout', 'status', 'deployment/web', '--timeout=60s')

    const [firstNode = ''] = await listPodNodes()
    await killedAt(['machine', 'drain', firstNode, file], hasProgressed(0, 'pods'))
    await ok(['machine', 'drain', firstNode, file])
    expect(await listPodNodes()).not.toContain(firstNode)

    const [otherNode = ''] = await listPodNodes()
    const result = await run(['machine', 'drain', otherNode, file])
    expect([result.exit, result.err]).toEqual([1, expect.stringMatching(/Q4301.*default\/web/s)])

    await ok(['machine', 'uncordon', firstNode, file])
  })

  it('stay reachable from this computer after a refused change of the endpoint', async () => {
    const text = readFileSync(file, 'utf8')
    writeFileSync(file, text.replace('address: 10.99.0.10\n', 'address: 10.99.0.9\n'))

    const result = await run(['up', file])
    expect([result.exit, result.err]).toEqual([1, expect.stringContaining('Q4065')])

    await kubectl(file, 'get', 'nodes')
    writeFileSync(file, text)
  })

  it('move to another endpoint, without errors for clients that retry once', async () => {
    const text = readFileSync(file, 'utf8')
    const [previous, next] = ['10.99.0.10', '10.99.0.9']
    const setEndpoint = (lines: string): void =>
      writeFileSync(file, text.replace(`address: ${previous}\n`, `${lines}\n`))

    // Another machine in the network has the address.
    setEndpoint(`address: ${previous}\n    also: [${next}]`)
    await ssh(file, 'w-2', `ip address add ${next}/32 dev host0`)
    expect((await run(['up', file])).err).toContain('already has the virtual IP')

    await ssh(file, 'w-2', `ip address del ${next}/32 dev host0`)

    const previousWriter = await startWriter(lab, file, previous)
    await ok(['up', file])

    const nextWriter = await startWriter(lab, file, next)
    setEndpoint(`address: ${next}\n    also: [${previous}]`)
    await killedAt(['up', file], started('gate/'))
    await ok(['up', file])

    const configurations = [
      await ssh(file, 'w-2', 'cat /etc/kubernetes/kubelet.conf'),
      (await kubectl(file, 'get', 'endpointslices', 'kubernetes', '-o', 'yaml')).out,
      (await kubectl(file, 'get', 'configmaps', '-A', '-o', 'yaml')).out,
    ]

    expect(configurations[0]).toContain(`server: https://${next}:6443`)
    expect(configurations[1]).toContain(`- ${next}\n`)
    expect(configurations[2]).toContain(`controlPlaneEndpoint: ${next}:6443`)
    expect(configurations.join().match(new RegExp(`.*server:.*${previous}.*`, 'g'))).toBeNull()

    const lines = await previousWriter.stop()
    setEndpoint(`address: ${next}`)
    await ok(['up', file])
    lines.push(...(await nextWriter.stop()))

    expect(lines.filter((line) => line.startsWith('failed'))).toEqual([])
    expect(lines.length).toBeGreaterThan(100)

    const addresses = await Promise.all(
      ['cp-1', 'cp-2', 'cp-3'].map((host) => ssh(file, host, 'ip -4 address')),
    )
    expect(addresses.join()).not.toContain(`${previous}/`)

    await settled(file)
  })

  it('are rebooted once, without errors for clients that retry once', async () => {
    const before = await Promise.all(['cp-1', 'w-1'].map(readBootId))
    // Killed after the machine has rebooted, but before it is uncordoned.
    await killedAt(['machine', 'reboot', 'w-1', file], hasProgressed(2, 'parts'))

    const rebootedId = await readBootId('w-1')
    // A reboot does not apply the file, so the next upgrade can already be in it.
    const editedFile = write(
      'another-version',
      readFileSync(file, 'utf8').replace(/(kubernetesVersion: ).*/, '$1v1.36.3'),
    )

    await ok(['machine', 'reboot', 'w-1', editedFile])
    const { out } = await ok(['machine', 'reboot', 'cp-1', file, '-o', 'events'])
    const events = out
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as Event)

    const clients = events.flatMap((event) =>
      event.type === 'clients.measured' ? event.clients : [],
    )
    const retrying = clients.find((client) => client.name === 'new connection, one retry')
    expect(retrying, describeFailedRequests(events)).toMatchObject({ failed: 0 })

    const after = await Promise.all(['cp-1', 'w-1'].map(readBootId))
    expect([after[0] === before[0], rebootedId === before[1], after[1]]).toEqual([
      false,
      false,
      rebootedId,
    ])
    expect((await kubectl(file, 'get', 'nodes')).out).not.toContain('SchedulingDisabled')
  })

  it('move the virtual IP to a new load balancer and back, without two holders', async () => {
    const [text, oldConfig] = [
      readFileSync(file, 'utf8'),
      await ssh(file, 'cp-1', `cat ${keepalived}`),
    ]

    /**
     * Applies the file while a client writes. Two machines with the virtual IP would reset every
     * tenth connection.
     */
    const isSmooth = async (next: string): Promise<boolean> => {
      const writer = await startWriter(lab, file, '10.99.0.9')
      writeFileSync(file, next)
      await ok(['up', file])

      const lines = await writer.stop()
      const retriedWrites = lines.filter((line) => line !== 'ok')
      console.log(`${lines.length} writes, repeated or failed:`, retriedWrites)
      return (
        !retriedWrites.some((line) => line.startsWith('failed')) &&
        retriedWrites.length < lines.length / 20
      )
    }

    const withNewBalancer = addMachines(text, [machine('lb-1', 68, ['balancer'])])
    expect(await isSmooth(withNewBalancer)).toBe(true)
    expect(await holdersAfterReturn('10.99.0.9', oldConfig)).toEqual(['lb-1'])
    expect(await isSmooth(withNewBalancer.replaceAll(', balancer]', ']'))).toBe(true)
    expect(await isSmooth(text)).toBe(true)

    await settled(file)
  })

  it('are not removed if the cluster needs them', async () => {
    const before = readFileSync(file, 'utf8')
    for (const [names, code] of [
      [['cp-1'], 'Q4082'],
      [['cp-1', 'cp-2', 'cp-3'], 'Q4081'],
      [['w-1', 'w-2'], 'Q4081'],
    ] as const) {
      const result = await run(['machine', 'remove', ...names, '--file', file])
      expect([result.exit, result.err]).toEqual([2, expect.stringContaining(code)])
    }

    expect(readFileSync(file, 'utf8')).toBe(before)
  })

  it('leave until one control plane is left, which keeps all data', async () => {
    await killedAt(['machine', 'remove', 'cp-1', 'cp-2', '--file', file], started('leave/retire'))
    await ok(['machine', 'remove', 'cp-1', 'cp-2', '--file', file])

    const members = JSON.parse((await ok(['etcd', 'status', file, '-o', 'json'])).out) as {
      member: string
      role: string
    }[]

    expect(members).toMatchObject([{ member: 'cp-3', role: 'leader' }])
    expect(await listPodNodes()).toHaveLength(2)

    await settled(file)
  })

  it('are added and removed by commands that edit the file', async () => {
    const before = readFileSync(file, 'utf8')
    const add = ['machine', 'add', 'w-3', '--file', file]
    await killedAt(add, started('lab/boot'))
    await ok(add)

    const remove = ['machine', 'remove', 'w-1', '--file', file]
    await killedAt(remove, started('leave/end'))
    await ok(remove)
    expect((await kubectl(file, 'get', 'nodes', '-o', 'name')).out.match(/w-\d/g)).toEqual([
      'w-2',
      'w-3',
    ])

    await settled(file)
    const without = (text: string, name: string): string[] =>
      text.split('\n').filter((line) => !line.includes(` ${name},`))

    expect(without(readFileSync(file, 'utf8'), 'w-3')).toEqual(without(before, 'w-1'))
  })

  it('leave with the next change if the change that added them was interrupted', async () => {
    const text = readFileSync(file, 'utf8')
    writeFileSync(file, addMachines(text, [machine('w-9', 79, ['worker'])]))
    await killedAt(['up', file], started('claims/hold'))
    writeFileSync(file, text)

    const result = await run(['certs', 'renew', file])
    expect([result.exit, result.err]).toEqual([2, expect.stringContaining('w-9 (10.99.0.79)')])

    await ok(['up', file])
    expect((await kubectl(file, 'get', 'nodes', '-o', 'name')).out).not.toContain('w-9')
    expect(existsSync(labPaths(state, name).machine('w-9').dir)).toBe(false)

    await settled(file)
  })

  it('are replaced in the order that plan shows', async () => {
    const text = removeMachines(readFileSync(file, 'utf8'), ['w-3'])
    writeFileSync(file, addMachines(text, [machine('w-4', 74, ['worker'])]))

    // A lab machine is created with its binaries. Gates also protect a new machine, because it
    // could not be observed.
    const isComparable = (id: string): boolean =>
      !/^(gate|machines\/(reach|upload|install))\//.test(id)
    const listPendingSteps = ({ steps }: Plan): string[] =>
      steps.flatMap((step) => (step.state === 'todo' && isComparable(step.id) ? [step.id] : []))

    const { first, ...secondPart } = JSON.parse(
      (await run(['plan', file, '-o', 'json'])).out,
    ) as Plan
    const parts: string[][] = []
    const { exit, err } = await run(['up', file, '-o', 'events'], {
      onEvent: (event) => {
        if (event.type === 'steps.planned') parts.push([])
        if (event.type === 'step.started' && isComparable(event.step)) {
          parts.at(-1)?.push(event.step)
        }
      },
    })

    expect(exit, err).toBe(0)
    expect(parts.map((part) => [...part].sort())).toEqual(
      [first && listPendingSteps(first), listPendingSteps(secondPart)].map((part) => part?.sort()),
    )
    expect((await kubectl(file, 'get', 'nodes', '-o', 'name')).out.match(/w-\d/g)).toEqual([
      'w-2',
      'w-4',
    ])
  })

  it('leave nothing behind', () => down(name))
})
