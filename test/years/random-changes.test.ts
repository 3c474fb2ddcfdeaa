import fc from 'fast-check'
import { expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../src/config/init.js'
import { openLab } from '../../src/lab/lab.js'
import { type Cluster, controlPlanes } from '../../src/model/cluster.js'
import { loadClusterOrDefault } from '../../src/operate/access/load.js'
import { clusters } from '../e2e/clusters.js'
import { startWriter } from '../e2e/writer.js'

const name = 't-random-changes'
const lab = clusters(name)
const { state, write, ok, run, settled, down } = lab
const file = write(
  name,
  renderInitialClusterFile({ name, controlPlanes: 3, workers: 2, balancers: 0, zones: 3 }),
)

const clusterNow = (): Promise<Cluster> => loadClusterOrDefault(file, () => {})

type Kind = 'replace' | 'power' | 'reboot' | 'resize' | 'end etcd'

/**
 * `on` selects a control plane. The command is killed after `killedAfter` events and then repeated;
 * 0 = not killed.
 */
interface Change {
  kind: Kind
  on: number
  killedAfter: number
}

const change: fc.Arbitrary<Change> = fc.record({
  kind: fc.constantFrom<Kind[]>('replace', 'power', 'reboot', 'resize', 'end etcd'),
  on: fc.nat(20),
  killedAfter: fc.oneof(fc.constant(0), fc.integer({ min: 1, max: 150 })),
})

/** Runs a command that an earlier interruption may have completed already. */
const twice = async (args: readonly string[], killedAfter: number): Promise<void> => {
  if (killedAfter > 0) {
    let events = 0
    await run([...args, '-o', 'events'], {
      onEvent: (_, { pid }) => void (++events === killedAfter && process.kill(pid, 'SIGKILL')),
    })
  }

  await ok(args)
}

const apply = async ({ kind, on, killedAfter }: Change): Promise<string> => {
  const cluster = await clusterNow()
  const planes = controlPlanes(cluster)
  const target = planes[on % planes.length]?.name ?? ''

  if (kind === 'resize') {
    const last = planes.slice(-2).map((machine) => machine.name)
    const args = planes.length > 3 ? ['remove', ...last] : ['add', 'cp-4', 'cp-5']
    await twice(['machine', ...args, '--file', file], killedAfter)
    return args.join(' ')
  }

  if (kind === 'replace') {
    await openLab(cluster, state).remove(target)
    await twice(['machine', 'replace', target, file], killedAfter)
  } else if (kind === 'reboot') {
    await twice(['machine', 'reboot', target, file], killedAfter)
  } else {
    if (kind === 'power') await openLab(cluster, state).powerOff(target)
    else await lab.ssh(file, target, 'kill -KILL $(pidof etcd)')
    await twice(['up', file], killedAfter)
  }

  return `${kind} ${target}`
}

/**
 * QUORATE_SEED repeats the sequences of a failure. QUORATE_SEQUENCES sets their number; each takes
 * about five minutes on two CPUs.
 */
const seed = Number(process.env.QUORATE_SEED ?? Date.now() % 1_000_000)
const sequences = Number(process.env.QUORATE_SEQUENCES ?? 10)

it('random sequences of failures and changes lose neither the quorum nor a write', {
  timeout: 3_600_000,
}, async () => {
  console.log(`QUORATE_SEED=${seed}`)
  await ok(['up', file])

  const writer = await startWriter(lab, file, (await clusterNow()).endpoint.address)
  for (const sequence of fc.sample(fc.array(change, { minLength: 3, maxLength: 5 }), {
    seed,
    numRuns: sequences,
  })) {
    const startedMs = Date.now()
    for (const one of sequence) {
      const at = new Date().toISOString().slice(11, 19)
      console.log(
        `${at} ${await apply(one)}${one.killedAfter > 0 ? ` (killed after ${one.killedAfter} events)` : ''}`,
      )
    }

    await settled(file)
    console.log(`sequence: ${((Date.now() - startedMs) / 1000).toFixed(0)} s`)
  }

  const lines = await writer.stop()
  const notAtOnce = lines.filter((line) => line !== 'ok')
  console.log(`${lines.length} writes. Repeated or failed:\n${notAtOnce.join('\n')}`)
  expect(lines.length).toBeGreaterThan(100 * sequences)

  await down(name)
})
