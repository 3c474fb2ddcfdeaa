import { type ChildProcess, spawn } from 'node:child_process'
import { cpus, loadavg, release } from 'node:os'
import { countFailovers, type FailoverCounts } from '../src/operate/commands/count-failovers.js'
import { measure } from './support/command.js'
import { logDrillEvent } from './support/drills.js'
import { report } from './support/figures.js'
import { withSettings } from './support/guide.js'
import { type Scratch, withScratch } from './support/scratch.js'
import { readCountSetting } from './support/settings.js'

// Whether the profile `fast` causes failovers while all CPUs are busy.
//   QUORATE_BENCH_MINUTES=10   duration

const describeComputer = (): Record<string, unknown> => ({
  cpus: cpus().length,
  cpuModel: cpus()[0]?.model ?? '',
  kernel: release(),
  load: loadavg()[0] ?? 0,
})

/** Busy loops, two for each core, with normal priority. */
const saturate = (): ChildProcess[] =>
  Array.from({ length: cpus().length * 2 }, () =>
    spawn('sh', ['-c', 'while :; do :; done'], { stdio: 'ignore' }),
  )

/** How often each control plane has rejected connections to its API server since its boot. */
const countRejections = async (file: string): Promise<number> => {
  const results = await Promise.all(
    ['cp-1', 'cp-2', 'cp-3'].map((name) =>
      measure([
        'ssh',
        '--file',
        file,
        name,
        'journalctl -u quorate-api-gate -o cat | grep -c ^rejecting; true',
      ]),
    ),
  )

  return results.reduce((sum, { out }) => sum + Number(out), 0)
}

const measureFailovers = (scratch: Scratch, minutes: number): Promise<void> =>
  withSettings(scratch, 'fast', async (file) => {
    console.error(`fast: ${cpus().length} cores saturated for ${minutes} minutes`)
    const before = await countRejections(file)
    const loops = saturate()
    let moves: FailoverCounts

    try {
      moves = await countFailovers(file, minutes * 60_000, {
        emit: logDrillEvent,
        signal: new AbortController().signal,
      })
    } finally {
      for (const loop of loops) loop.kill('SIGKILL')
    }

    const toFigure = (name: string, value: number) => ({
      name,
      unit: '',
      values: [value],
      goal: { at: 'most' as const, value: 0 },
    })

    report(
      `Moves of the profile fast within ${minutes} minutes of saturated cores`,
      [
        toFigure('moves of the virtual IP', moves.virtualIp),
        toFigure('elections of etcd', moves.etcdLeader),
        toFigure(
          'rejections by health gates of API servers',
          (await countRejections(file)) - before,
        ),
      ],
      { ...moves, ...describeComputer() },
    )
  })

await withScratch('saturate', (scratch) =>
  measureFailovers(scratch, readCountSetting('QUORATE_BENCH_MINUTES', 10)),
)
