import { readFileSync } from 'node:fs'
import { packageFile } from '../../src/package.js'
import { measure } from './command.js'
import { isMeasured, median, notMeasured, printColumns } from './figures.js'

/**
 * Runs shell commands on machines of a running cluster, in parallel. Returns the output of each.
 */
export type OnMachines = (machines: readonly string[], script: string) => Promise<string[]>

export const createMachineRunner =
  (file: string): OnMachines =>
  (machines, script) =>
    Promise.all(
      machines.map(async (machine) =>
        (await measure(['ssh', '--file', file, machine, script])).out.trim(),
      ),
    )

/** A script of bench/on-machine/, with its parameters as variables. */
export const script = (
  name: string,
  parameters: Readonly<Record<string, string | number>> = {},
): string => {
  const variables = Object.entries(parameters).map(([key, value]) => `${key}='${value}'\n`)
  return variables.join('') + readFileSync(packageFile(`bench/on-machine/${name}.sh`), 'utf8')
}

const buildRow = (name: string, values: readonly number[]): string[] => {
  if (isMeasured(values)) {
    return [name, `${median(values)} (${Math.min(...values)}..${Math.max(...values)})`]
  }
  notMeasured(name)
  return [name, 'not measured']
}

/** Unlike Number, it does not read an empty output as 0. */
const parseNumber = (text: string): number => Number.parseFloat(text)

/**
 * Removes pod routes and masquerading, and measures the time until they are restored, with and
 * without the watcher.
 */
export const measureRouteRepair = async (
  runOn: OnMachines,
  machines: readonly string[],
): Promise<void> => {
  const remove = script('restored-routes')
  const withWatcher = await runOn(machines, remove)
  const withoutWatcher = await runOn(machines, `systemctl stop quorate-network-watch\n${remove}`)
  await runOn(machines, 'systemctl restart quorate-network quorate-network-watch')
  console.error(
    '\nPod routes removed: milliseconds until they are back (15,000 or more: not at all)',
  )
  printColumns([
    buildRow('with network-watch', withWatcher.map(parseNumber)),
    buildRow('without network-watch', withoutWatcher.map(parseNumber)),
  ])
}

/**
 * Kills every etcd member and starts all of them at the same time. Measures the time from the last
 * start until the last member serves.
 */
export const measureColdStart = async (
  runOn: OnMachines,
  machines: readonly string[],
  rounds: number,
): Promise<void> => {
  const durations = { with: [] as number[], without: [] as number[] }
  for (let round = 1; round <= rounds; round++) {
    for (const gate of ['with', 'without'] as const) {
      await runOn(machines, 'systemctl stop kubelet; pkill -KILL -x etcd')
      const times = (
        await runOn(machines, script('cold-start', { gate, at: Date.now() + 3000 }))
      ).map((line) => line.split(' ').map(parseNumber))
      const last = (i: number): number => Math.max(...times.map((time) => time[i] ?? Number.NaN))
      durations[gate].push(last(1) - last(0))
      console.error(`all members start, ${gate} etcd-gate: ${last(1) - last(0)} ms`)
      await new Promise((resolve) => setTimeout(resolve, 5000))
    }
  }

  console.error('\nAll etcd members start at once: milliseconds until every member serves')
  printColumns(
    Object.entries(durations).map(([gate, values]) => buildRow(`${gate} etcd-gate`, values)),
  )
}

/**
 * Freezes an API server for 8 s while clients without pings have watches through the load balancer.
 * Returns the milliseconds until each lost watch has ended, so that its client can connect to
 * another server.
 */
export const measureWatchClosure = async (
  runOn: OnMachines,
  endpoint: string,
): Promise<number[]> => {
  const at = Date.now() + 5000
  const end = at + 8000
  const [[out = '']] = await Promise.all([
    runOn(['cp-1'], script('watches', { endpoint, at, end })),
    runOn(['cp-2'], script('freeze-api-server', { at, end })),
  ])

  return out.split('\n').filter(Boolean).map(Number)
}

/** Number of processes of each unit and their share of one CPU while the cluster is idle. */
export const measureCpuShare = async (
  runOn: OnMachines,
  machines: readonly string[],
): Promise<void> => {
  const seconds = 30
  const outputs = await runOn(machines, script('processor-time', { seconds }))
  const rows = outputs.flatMap((text, machineIndex) => {
    const lines = text.split('\n').map((line) => line.split(' '))
    const after = lines.slice(lines.length / 2)
    return lines.slice(0, lines.length / 2).flatMap(([unit = '', processes = '0', used], i) => {
      const percent = (Number(after[i]?.[2]) - Number(used)) / seconds
      if (!Number.isFinite(percent)) notMeasured(`CPU time of ${unit} on ${machines[machineIndex]}`)
      return processes === '0'
        ? []
        : [
            [
              machines[machineIndex] ?? '',
              unit,
              `${processes} processes`,
              `${percent.toFixed(2)} %`,
            ],
          ]
    })
  })

  if (rows.length === 0) notMeasured('CPU time: no process of any unit was found')
  console.error(`\nAt rest, ${seconds} s`)
  printColumns(rows)
}
