import fc from 'fast-check'
import { expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { openLab } from '../../../src/lab/lab.js'
import { type Cluster, controlPlanes } from '../../../src/model/cluster.js'
import { loadClusterOrDefault } from '../../../src/operate/access/load.js'
import { clusters } from '../../support/lab/clusters.js'
import { startWriter } from '../../support/lab/writer.js'
import { isReleaseRun } from '../../support/release-run.js'

const name = 't-random-changes'
const lab = clusters(name)
const { state, write, ok, run, settled, down } = lab
const file = write(
  name,
  renderInitialClusterFile({ name, controlPlanes: 3, workers: 2, balancers: 0, zones: 3 }),
)

const loadCurrentCluster = (): Promise<Cluster> => loadClusterOrDefault(file, () => {})

type Kind = 'replace' | 'power' | 'reboot' | 'resize' | 'kill etcd'

/**
 * `on` selects a control plane. The command is killed after `killedAfter` events and then repeated;
 * 0 = not killed.
 */
interface Change {
  kind: Kind
  on: number
  killedAfter: number
}

const anyChange: fc.Arbitrary<Change> = fc.record({
  kind: fc.constantFrom<Kind[]>('replace', 'power', 'reboot', 'resize', 'kill etcd'),
  on: fc.nat(20),
  killedAfter: fc.oneof(fc.constant(0), fc.integer({ min: 1, max: 150 })),
})

/** Runs a command that an earlier interruption may have completed already. */
const runWithInterruption = async (args: readonly string[], killedAfter: number): Promise<void> => {
  if (killedAfter > 0) {
    let events = 0
    await run([...args, '-o', 'events'], {
      onEvent: (_, { pid }) => void (++events === killedAfter && process.kill(pid, 'SIGKILL')),
    })
  }

  await ok(args)
}

const apply = async ({ kind, on, killedAfter }: Change): Promise<string> => {
  const cluster = await loadCurrentCluster()
  const hosts = controlPlanes(cluster)
  const target = hosts[on % hosts.length]?.name ?? ''

  if (kind === 'resize') {
    const lastTwo = hosts.slice(-2).map((machine) => machine.name)
    const args = hosts.length > 3 ? ['remove', ...lastTwo] : ['add', 'cp-4', 'cp-5']
    await runWithInterruption(['machine', ...args, '--file', file], killedAfter)
    return args.join(' ')
  }

  if (kind === 'replace') {
    await openLab(cluster, state).remove(target)
    await runWithInterruption(['machine', 'replace', target, file], killedAfter)
  } else if (kind === 'reboot') {
    await runWithInterruption(['machine', 'reboot', target, file], killedAfter)
  } else {
    if (kind === 'power') await openLab(cluster, state).powerOff(target)
    else await lab.ssh(file, target, 'kill -KILL $(pidof etcd)')
    await runWithInterruption(['up', file], killedAfter)
  }

  return `${kind} ${target}`
}

/**
 * QUORATE_SEED repeats the sequences of a failure. QUORATE_SEQUENCES sets their number; each takes
 * about five minutes on two CPUs.
 */
const seed = Number(process.env.QUORATE_SEED ?? Date.now() % 1_000_000)
const sequences = Number(process.env.QUORATE_SEQUENCES ?? (isReleaseRun ? 10 : 3))

it('random sequences of failures and changes lose neither the quorum nor a write', {
  timeout: 3_600_000,
}, async () => {
  console.log(`QUORATE_SEED=${seed}`)
  await ok(['up', file])

  const writer = await startWriter(lab, file, (await loadCurrentCluster()).endpoint.address)
  for (const sequence of fc.sample(fc.array(anyChange, { minLength: 3, maxLength: 5 }), {
    seed,
    numRuns: sequences,
  })) {
    const startedMs = Date.now()
    for (const change of sequence) {
      const time = new Date().toISOString().slice(11, 19)
      console.log(
        `${time} ${await apply(change)}${change.killedAfter > 0 ? ` (killed after ${change.killedAfter} events)` : ''}`,
      )
    }

    await settled(file)
    console.log(`sequence: ${((Date.now() - startedMs) / 1000).toFixed(0)} s`)
  }

  const lines = await writer.stop()
  const retriedWrites = lines.filter((line) => line !== 'ok')
  console.log(`${lines.length} writes. Repeated or failed:\n${retriedWrites.join('\n')}`)
  expect(lines.length).toBeGreaterThan(100 * sequences)

  await down(name)
})
