import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { stringify } from 'yaml'
import { openLab } from '../src/lab/lab.js'
import { buildNsenterPrefix } from '../src/lab/network.js'
import type { MachineSpec, Role } from '../src/model/cluster.js'
import { labImage, labState, machinesOnly } from '../test/support/lab/lab-state.js'
import { openLink } from '../test/support/lab/link.js'
import { quorate } from '../test/support/lab/quorate.js'
import { collect, report } from './support/figures.js'
import { readCountSetting } from './support/settings.js'

// How many network round trips a command costs when it changes nothing, with 100 ms between the
// operator and the hosts.
//   scripts/bench slow-link --hosts=7,20   with these numbers of hosts. Twenty saturate two CPUs, and the noise then exceeds the delay
const roundTripMs = 100
/** New machines are busy for a while. */
const settleMs = 20_000
const rounds = readCountSetting('QUORATE_BENCH_ROUNDS', 5)
const sizes = (/--hosts=([\d,]+)/.exec(process.argv.join(' '))?.[1] ?? '7').split(',').map(Number)
const [name, subnet] = ['bench-link', '10.99.0.0/24']
const { values, note } = collect()

const getRoles = (index: number): Role[] =>
  index < 2 ? ['balancer'] : index < 5 ? ['control-plane', 'etcd'] : ['worker']

const buildHosts = (count: number): MachineSpec[] =>
  Array.from({ length: count }, (_, i) => ({
    name: `m-${i + 1}`,
    address: `10.99.0.${11 + i}`,
    roles: getRoles(i),
  }))

const { root, clean } = labState(name)
const lab = openLab(
  { ...machinesOnly(name, 0, subnet), machines: buildHosts(Math.max(...sizes)) },
  root,
)
const [file, state] = [join(root, 'cluster.yaml'), join(root, 'operator')]

const timeCommand = async (command: string, prefix: readonly string[]): Promise<number> => {
  const { exit, out, err, ms } = await quorate([command, file], { state, cwd: root, prefix }).ended
  if (exit !== 0) throw new Error(`${command} ended with ${exit}\n${out}\n${err}`)
  return ms
}

const link = await openLink(lab.fleet, subnet)

try {
  await lab.prepare(undefined, { pulls: false })
  const image = await labImage()
  for (const [i, size] of sizes.entries()) {
    const machines = buildHosts(size)
    await Promise.all(
      machines.slice(sizes[i - 1] ?? 0).map((machine) => lab.boot(machine.name, image)),
    )

    const ssh = {
      user: 'root',
      identityFile: lab.paths.identity,
      knownHostsFile: lab.paths.knownHosts,
    }

    const spec = { endpoint: { address: '10.99.0.10' }, timing: 'standard', ssh, machines }
    writeFileSync(
      file,
      stringify({ apiVersion: 'quorate.dev/v1alpha1', kind: 'Cluster', metadata: { name }, spec }),
    )
    await timeCommand('apply', buildNsenterPrefix(lab.paths))
    await sleep(settleMs)

    for (let round = 0; round < rounds; round++) {
      for (const command of ['status', 'plan', 'apply']) {
        link.roundTripMs = 0
        const nearMs = await timeCommand(command, link.prefix)
        link.roundTripMs = roundTripMs

        const farMs = await timeCommand(command, link.prefix)
        note(`${command}, ${size} hosts: without delay`, nearMs / 1000)
        note(`${command}, ${size} hosts: round trips more`, (farMs - nearMs) / roundTripMs)
      }
    }
  }
} finally {
  link.close()
  await lab.fleet.close()
  await clean()
}

report(
  'A slow link',
  Object.entries(values).map(([figure, samples]) =>
    figure.endsWith('more')
      ? { name: figure, unit: '', values: samples, goal: { at: 'most', value: 20 } }
      : { name: figure, unit: 's', values: samples },
  ),
)
