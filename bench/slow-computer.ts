import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseCpuTimes, readProcessCpuMs } from '../src/base/cpu-time.js'
import { renderInitialClusterFile } from '../src/config/init.js'
import type { DrillReport } from '../src/drill/report/drill-report.js'
import { runProcess } from '../src/machine/process.js'
import { main, measure } from './support/command.js'
import { collect, type Figure, report } from './support/figures.js'
import { withScratch } from './support/scratch.js'
import { readCountSetting } from './support/settings.js'

// The quick drill of the default cluster, with the lab and the drill on one CPU: how often it
// passes, and what its probes cost.
const repeat = readCountSetting('QUORATE_BENCH_REPEAT', 5)
const name = 'one-processor'
const cpu = 0

/** Deepest groups first, because cgroup v1 refuses a group with fewer CPUs than its subgroups. */
const confine = (group: string): void => {
  const entries = readdirSync(group, { withFileTypes: true })
  for (const entry of entries) if (entry.isDirectory()) confine(join(group, entry.name))
  if (entries.some((entry) => entry.name === 'cpuset.cpus')) {
    writeFileSync(join(group, 'cpuset.cpus'), String(cpu))
  }
}

/**
 * The drill itself, its load client, the relay into the lab, the agents on machines, and the SSH
 * processes that carry their results.
 */
const isProbe = (commandLine: string): boolean =>
  /cli\/main\.js drill |probes\/clients\/main|relay-main|^perl - |^sshd?\b/.test(commandLine)

const readProbeTimes = (): Map<number, number> => {
  const times = new Map<number, number>()
  for (const pid of readdirSync('/proc').map(Number).filter(Number.isInteger)) {
    try {
      if (isProbe(readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' '))) {
        times.set(pid, readProcessCpuMs(pid))
      }
    } catch {
      // The process has exited. Its last reading counts.
    }
  }

  return times
}

const drillOnce = async (
  file: string,
  out: string,
): Promise<{ drillReport: DrillReport; passed: boolean; probes: number; busy: number }> => {
  const readCpuTimes = () => parseCpuTimes(readFileSync('/proc/stat', 'utf8'), [cpu])
  const [start, before, latest] = [readCpuTimes(), readProbeTimes(), new Map<number, number>()]
  const argv = [
    'taskset',
    '-c',
    String(cpu),
    process.execPath,
    main,
    'drill',
    file,
    '--quick',
    '--plain',
    '--out',
    out,
  ] as const

  const running = runProcess(argv, { timeoutMs: 900_000, allowFailure: true })
  while ((await Promise.race([running, sleep(1000)])) === undefined) {
    for (const [pid, ms] of readProbeTimes()) latest.set(pid, ms)
  }

  const { exit, stdout, stderr } = await running
  console.error(exit === 0 ? stdout.split('\n', 2).join('\n') : `${stderr}${stdout}`)

  const end = readCpuTimes()
  const percent = (ms: number): number => (100 * ms) / (end.totalMs - start.totalMs)
  const probesMs = [...latest].reduce((sum, [pid, ms]) => sum + ms - (before.get(pid) ?? 0), 0)
  const drillReport = JSON.parse(readFileSync(join(out, 'report.json'), 'utf8')) as DrillReport

  return {
    drillReport,
    passed: exit === 0,
    probes: percent(probesMs),
    busy: percent(end.busyMs - start.busyMs),
  }
}

const { values, note } = collect()
let passes = 0

await withScratch(name, ({ root, withCluster }) =>
  withCluster(
    renderInitialClusterFile({
      name,
      controlPlanes: 3,
      workers: 2,
      balancers: 2,
      zones: 3,
    }).replace(/timing: \S+/, 'timing: fast'),
    async (file) => {
      await measure(['up', file])
      for (let run = 1; run <= repeat; run++) {
        // A machine that boots during a drill gets all CPUs again. This benchmark needs cgroup v1.
        confine(`/sys/fs/cgroup/cpuset/quorate-${name}`)
        const { drillReport, passed, probes, busy } = await drillOnce(
          file,
          join(root, `drill-${run}`),
        )
        if (passed) passes++
        note('probes', probes)
        note('busy', busy)
        note('requests', drillReport.load?.requestsPerSecond ?? Number.NaN)
        note('resolution', drillReport.load?.resolutionMs ?? Number.NaN)
      }
    },
  ),
)

const figures: Figure[] = [
  {
    name: `quick drills that passed, of ${repeat}`,
    unit: '',
    values: [passes],
    goal: { at: 'least', value: repeat },
  },
  {
    name: 'processor time of the probes',
    unit: '%',
    values: values.probes ?? [],
    goal: { at: 'most', value: 25 },
  },
  { name: 'processor time of everything', unit: '%', values: values.busy ?? [] },
  { name: 'requests per second', unit: '', values: values.requests ?? [] },
  { name: 'resolution', unit: 'ms', values: values.resolution ?? [] },
]

report('The quick drill on one processor', figures)
