import { execFileSync } from 'node:child_process'
import { appendFileSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { ownProcessor } from '../../src/base/processor.js'
import { ensureBundle } from '../../src/bundle/ensure.js'
import { defaults } from '../../src/config/defaults.js'
import { openLab } from '../../src/lab/lab.js'
import { inNamespace } from '../../src/lab/network.js'
import { otherProcessor } from '../image/images.js'
import { machine } from '../lab/clusters.js'
import { labImage, labState, machinesOnly } from '../lab/support.js'
import { openLaptop } from '../laptop/laptop.js'
import { foreignPrograms } from './foreign-programs.js'
import { startMachine, type VirtualMachine } from './machine.js'
import { asHost, kubectl } from './single-host.js'

/** An emulated worker with the other processor type joins a cluster. Each test needs the one before. */
const name = 't-mixed'
const address = '10.99.0.31'
const machines = [machine('cp-1', 21, ['control-plane', 'etcd', 'worker', 'balancer'])]
const { root, clean } = labState(name)
const lab = openLab({ ...machinesOnly(name, 0, '10.99.0.0/24'), machines }, root)
let laptop: Awaited<ReturnType<typeof openLaptop>>
let worker: VirtualMachine

const ok = async (...args: string[]) => {
  const { exit, out, err } = await laptop.run(args, { limitMs: 1_800_000 })
  console.log(`$ quorate ${args.join(' ')}\n${out}${err}`)
  expect(exit, out + err).toBe(0)
  return out
}
const onWorker = async (script: string) => {
  const { exit, output } = await worker.sh(script)
  expect(exit, output).toBe(0)
  return output.trim()
}
const processors = async () =>
  (await lab.fleet.machine('cp-1').sh(`${kubectl} get nodes -o jsonpath='{.items[*].status.nodeInfo.architecture}'`)).stdout

beforeAll(async () => {
  const bundle = await ensureBundle({ kubernetesVersion: defaults.kubernetesVersion, source: 'auto', emit: () => undefined })
  const foreign = await foreignPrograms(bundle)
  const empty = join(root, 'empty')
  mkdirSync(empty)
  await lab.prepare(undefined, { pulls: false })
  await lab.boot('cp-1', { ...(await labImage()), layer: empty, containerd: empty, digest: 'nothing' })
  const network = inNamespace(lab.paths)
  const card = `ip tuntap add card1 mode tap; ip link set card1 master ${lab.paths.bridge} up`
  execFileSync(network[0], [...network.slice(1), 'sh', '-ec', card])
  laptop = await openLaptop(lab.paths, bundle, {}, [foreign])
  const spec = { endpoint: { address: '10.99.0.10' }, timing: 'wide-area', ssh: laptop.ssh, machines }
  writeFileSync(laptop.at('cluster.yaml'), stringify({ apiVersion: 'quorate.dev/v1alpha1', kind: 'Cluster', metadata: { name }, spec }))
  execFileSync('chown', ['--reference', laptop.at('key'), laptop.at('cluster.yaml')])
  const start = async () => {
    worker = await startMachine({ kind: 'emulated', processor: otherProcessor }, { use: 'worker', card: 1, network })
    appendFileSync(laptop.ssh.knownHostsFile, `${address} ${await onWorker(asHost('w-1', address, `${lab.paths.identity}.pub`))}\n`)
  }
  await Promise.all([start(), ok('apply', 'cluster.yaml')])
})

afterAll(async () => {
  await worker?.remove()
  await laptop?.close()
  await lab.fleet.close()
  await clean()
})

it('machine add gives the worker its own programs and images', async () => {
  expect(await ok('machine', 'add', `w-1=${address}`, '--file', 'cluster.yaml')).toMatch(/(\d+) of \1 necessary checks pass/)
  expect(await processors()).toBe(`${ownProcessor()} ${otherProcessor}`)
})

it('pods of both types reach each other, and another apply changes nothing', async () => {
  const { alreadyUp, checks } = JSON.parse(await ok('apply', 'cluster.yaml', '-o', 'json'))
  expect(alreadyUp).toBe(true)
  expect(checks.find(({ id }) => id === 'workload/pods')).toMatchObject({ verdict: 'True', evidence: expect.stringMatching(/w-1 \(/) })
})

it('machine remove takes its programs away again', async () => {
  await ok('machine', 'remove', 'w-1', '--file', 'cluster.yaml')
  expect([await processors(), await onWorker('ls /usr/local/bin')]).toEqual([ownProcessor(), ''])
})
