import { execFileSync } from 'node:child_process'
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { getLocalArch } from '../../../src/base/architecture.js'
import { ensureBundle } from '../../../src/bundle/ensure.js'
import { defaults } from '../../../src/config/defaults.js'
import { openLab } from '../../../src/lab/lab.js'
import { buildNsenterPrefix } from '../../../src/lab/network.js'
import { toPodFacts } from '../../../src/observe/objects.js'
import { isProbePod } from '../../../src/observe/probes.js'
import { probeName, probePort } from '../../../src/render/probe.js'
import { otherArch } from '../../image/support/images.js'
import { machine } from '../../support/lab/clusters.js'
import { labImage, labState, machinesOnly } from '../../support/lab/lab-state.js'
import { openLaptop } from '../../support/laptop/laptop.js'
import { crossCompileBinaries } from '../../support/vm/cross-compile.js'
import { startMachine, type VirtualMachine } from '../../support/vm/machine.js'
import { kubectl, renderHostSetup } from '../../support/vm/single-host.js'

/**
 * An emulated worker with the other architecture joins a cluster. Each test needs the one before.
 */
const name = 't-mixed'
const address = '10.99.0.31'
const machines = [machine('cp-1', 21, ['control-plane', 'etcd', 'worker', 'balancer'])]
const { root, clean } = labState(name)
const lab = openLab({ ...machinesOnly(name, 0, '10.99.0.0/24'), machines }, root)
let laptop: Awaited<ReturnType<typeof openLaptop>>
let worker: VirtualMachine

const get = async (args: string) =>
  (await lab.fleet.machine('cp-1').sh(`${kubectl} get ${args}`)).stdout

const pollOptions = { timeout: 900_000, interval: 5000 }

beforeAll(async () => {
  const bundle = await ensureBundle({
    kubernetesVersion: defaults.kubernetesVersion,
    source: 'auto',
    emit: () => undefined,
  })

  const foreignBundle = await crossCompileBinaries(bundle)
  const empty = join(root, 'empty')
  mkdirSync(empty)
  await lab.prepare(undefined, { pulls: false })

  await lab.boot('cp-1', {
    ...(await labImage()),
    layer: empty,
    containerd: empty,
    digest: 'nothing',
  })

  const network = buildNsenterPrefix(lab.paths)
  const card = `ip tuntap add card1 mode tap; ip link set card1 master ${lab.paths.bridge} up`
  execFileSync(network[0], [...network.slice(1), 'sh', '-ec', card])
  laptop = await openLaptop(lab.paths, bundle, {}, [foreignBundle])

  const spec = {
    endpoint: { address: '10.99.0.10' },
    timing: 'wide-area',
    ssh: laptop.ssh,
    addons: { networkPolicies: false },
    machines,
  }

  writeFileSync(
    laptop.at('cluster.yaml'),
    stringify({ apiVersion: 'quorate.dev/v1alpha1', kind: 'Cluster', metadata: { name }, spec }),
  )
  execFileSync('chown', ['--reference', laptop.at('key'), laptop.at('cluster.yaml')])

  const start = async () => {
    worker = await startMachine(
      { kind: 'emulated', arch: otherArch },
      { use: 'worker', card: 1, network },
    )

    const { exit, output } = await worker.sh(
      renderHostSetup('w-1', address, `${lab.paths.identity}.pub`),
    )
    expect(exit, output).toBe(0)

    appendFileSync(laptop.ssh.knownHostsFile, `${address} ${output.trim()}\n`)
  }

  const [{ exit, err }] = await Promise.all([laptop.run(['apply', 'cluster.yaml']), start()])
  expect(exit, err).toBe(0)
})

afterAll(async () => {
  await worker?.remove()
  await laptop?.close()
  await lab.fleet.close()
  await clean()
})

it('machine add gives the worker its own binaries and images', async () => {
  // An emulator is too slow for the deadlines of the checks that use SSH. So the command is stopped
  // when its last checks begin.
  const changedSteps: string[] = []
  const { err } = await laptop.run(
    ['machine', 'add', `w-1=${address}`, '--file', 'cluster.yaml', '-o', 'events'],
    {
      limitMs: 3_600_000,
      onEvent: (event, { pid }) => {
        if (event.type === 'step.done' && event.changed) changedSteps.push(event.step)
        if (event.type === 'step.started' && event.step === 'claims/hold') {
          process.kill(pid, 'SIGINT')
        }
      },
    },
  )

  expect(changedSteps, err).toContain('worker/start/w-1')

  const getArchitectures = () => get(`nodes -o jsonpath='{.items[*].status.nodeInfo.architecture}'`)
  await expect.poll(getArchitectures, pollOptions).toBe(`${getLocalArch()} ${otherArch}`)
})

it('pods of both architectures reach each other, a Service and the API by its name', async () => {
  const listPods = async () =>
    JSON.parse(await get('pods --all-namespaces -o json')).items.map(toPodFacts)

  const readyOnWorker = async () =>
    (await listPods()).flatMap(({ name, node, ready }) =>
      node === 'w-1' && ready ? [name.split('-')[0]] : [],
    )

  await expect.poll(readyOnWorker, pollOptions).toEqual(['coredns', 'kube', 'probe'])

  const probes = (await listPods()).filter(isProbePod)
  expect(probes).toHaveLength(2)

  for (const [from, to] of [probes, probes.toReversed()]) {
    const connect = (target: string) => async () => {
      const command = `${kubectl} -n ${from.namespace} exec ${from.name} -- /agnhost connect ${target}`
      return (await lab.fleet.machine('cp-1').sh(command, { allowFailure: true })).exit
    }

    await expect.poll(connect(`${to.ip}:${probePort}`), pollOptions).toBe(0)
    await expect.poll(connect(`${probeName}.${from.namespace}:80`), pollOptions).toBe(0)
    await expect.poll(connect('kubernetes.default:443'), pollOptions).toBe(0)
  }
})
