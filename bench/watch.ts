import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Page } from 'playwright-core'
import { groupBy } from '../src/base/group-by.js'
import { renderInitialClusterFile } from '../src/config/init.js'
import { observeParts } from '../src/observe/cluster-facts.js'
import { withReadOnlySession } from '../src/operate/access/find-target.js'
import { getObserveOptions } from '../src/operate/change/check-steps.js'
import { listWatchedParts } from '../src/operate/watch/checks.js'
import { findDrift } from '../src/operate/watch/drift.js'
import { pollIntervalsMs } from '../src/operate/watch/facts.js'
import { listDrawnMachines, startBrowser } from '../test/dashboard/page/support/browser.js'
import { main, measure, start, stopAll } from './support/command.js'
import { collect, type Figure, median, report } from './support/figures.js'
import { readMachinesCpuMs, readTotalCpuMs, readTransportCpuMs } from './support/lab-time.js'
import { withScratch } from './support/scratch.js'
import { readCountSetting } from './support/settings.js'

// What the exporter and an open dashboard cost, and how fast the page shows a failover.
//   QUORATE_BENCH_FILE    the file of a running lab with keepalived, instead of a new one
//   QUORATE_BENCH_BEFORE  dist/cli/main.js of another version, to compare `quorate --help` with
const { values, note } = collect()
const [windowMs, restMs, startMs] = [300_000, 30_000, 16_000]
const rounds = readCountSetting('QUORATE_BENCH_ROUNDS', 3)
const { signal } = new AbortController()

/**
 * Milliseconds of CPU time per second: on the machines, in their components that no watcher
 * queries, and on this computer.
 */
type Rates = { machines: number; unqueried: number; here: number }

const serve = async (args: readonly string[]): Promise<{ url: string; pid: number }> => {
  const child = start(args)
  child.stderr.pipe(process.stderr)

  const lines = createInterface(child.stdout)
  const [url] = (await once(lines, 'line', { signal: AbortSignal.timeout(30_000) })) as [string]
  return { url, pid: child.pid ?? 0 }
}

/** Resolves with the time at which the page shows a single holder other than `previous`. */
const waitForNewHolder = (page: Page, previous: string): Promise<number> =>
  page.evaluate(`new Promise((resolve, reject) => {
    setTimeout(() => reject(new Error('the page shows no other holder')), 20000)
    new MutationObserver(() => {
      const holders = [...document.querySelectorAll('svg.map [data-holds]')].map((tile) => tile.dataset.machine)
      if (holders.length === 1 && holders[0] !== ${JSON.stringify(previous)}) resolve(Date.now())
    }).observe(document.body, { subtree: true, childList: true, attributes: true })
  })`)

const watch = (file: string): Promise<void> =>
  withReadOnlySession(
    file,
    { emit: () => {}, signal },
    async (session, { cluster, provider, fleet, state }) => {
      const { lab } = provider.faultAccess
      if (!lab) throw new Error(`${file} is no lab`)

      const measureRates = async (
        work: () => Promise<unknown>,
        readOwnCpuMs = (): number => 0,
      ): Promise<Rates & { seconds: number }> => {
        const read = () => ({
          ...readMachinesCpuMs(lab, cluster),
          here: readTransportCpuMs(lab, cluster),
          atMs: performance.now(),
        })

        const [before, ownBefore] = [read(), readOwnCpuMs()]
        await work()

        const [ownAfter, after] = [readOwnCpuMs(), read()]
        const seconds = (after.atMs - before.atMs) / 1000
        const here = after.here - before.here + ownAfter - ownBefore
        const [machines, unqueried] = [
          (after.machines - before.machines) / seconds,
          (after.unqueried - before.unqueried) / seconds,
        ]

        return { machines, unqueried, here: here / seconds, seconds }
      }

      const idleRates: Rates[] = []
      const measureIdle = async (): Promise<unknown> =>
        idleRates.push(await measureRates(() => sleep(restMs)))

      const measureSteadyState = async (pid: number): Promise<Rates> => {
        await sleep(startMs)
        return measureRates(
          () => sleep(windowMs),
          () => readTotalCpuMs([pid]),
        )
      }

      // These polls are too rare for the window. Each is measured by itself, and spread over its
      // interval.
      const observeOptions = await getObserveOptions(session)
      await observeParts(observeOptions, listWatchedParts(cluster))

      const rareParts = groupBy(
        listWatchedParts(cluster).filter((part) => pollIntervalsMs[part] > windowMs),
        (part) => pollIntervalsMs[part],
      )
      const rarePolls: (Rates & { seconds: number; everyMs: number })[] = []

      const readBenchmarkCpuMs = (): number => readTotalCpuMs([process.pid])
      for (const [everyMs, parts] of rareParts) {
        rarePolls.push({
          everyMs,
          ...(await measureRates(() => observeParts(observeOptions, parts), readBenchmarkCpuMs)),
        })
      }
      rarePolls.push({
        everyMs: 3_600_000,
        ...(await measureRates(() => findDrift(file, state, signal), readBenchmarkCpuMs)),
      })

      await measureIdle()
      const exporter = await serve(['exporter', file, '--listen', '127.0.0.1:0'])
      const scrapes = setInterval(async () => (await fetch(exporter.url)).text(), 15_000)
      const withExporter = await measureSteadyState(exporter.pid).finally(() =>
        clearInterval(scrapes),
      )
      if (!/^quorate_virtual_ip_holders\S* 1$/m.test(await (await fetch(exporter.url)).text())) {
        throw new Error('the exporter sees no holder')
      }

      await stopAll()
      await measureIdle()

      const browser = await startBrowser()
      try {
        const dashboard = await serve(['dashboard', file, '--no-open'])
        const page = await browser.newPage()
        const sizes: Promise<number>[] = []
        page.on('requestfinished', (request) =>
          sizes.push(request.sizes().then(({ responseBodySize }) => responseBodySize)),
        )
        await page.goto(dashboard.url)

        const withDashboard = await measureSteadyState(dashboard.pid)
        note(
          'page, compressed',
          (await Promise.all(sizes)).reduce((sum, bytes) => sum + bytes, 0) / 1000,
        )

        const mean = (side: keyof Rates): number =>
          idleRates.reduce((sum, rates) => sum + rates[side], 0) / idleRates.length

        const added = (rates: Rates, side: keyof Rates): number => rates[side] - mean(side)

        const share = (rates: Rates, side: keyof Rates): number =>
          rarePolls.reduce(
            (sum, poll) => sum + (added(poll, side) * poll.seconds * 1000) / poll.everyMs,
            added(rates, side),
          ) / mean('machines')

        for (const { machines } of idleRates) note('cluster at rest', machines / 1000)
        for (const [name, rawRates] of Object.entries({
          exporter: withExporter,
          dashboard: withDashboard,
        })) {
          // Other work on this computer makes the same work take more CPU time. The components that
          // no watcher queries show by how much.
          const slowdown = rawRates.unqueried / mean('unqueried')
          const rates = {
            ...rawRates,
            machines: rawRates.machines / slowdown,
            here: rawRates.here / slowdown,
          }
          note(`correction for other load during the ${name}`, slowdown)
          note(`${name} adds`, 100 * (share(rates, 'machines') + share(rates, 'here')))
          note(`${name} adds on the machines alone`, 100 * share(rates, 'machines'))
        }

        const faults = {
          'keepalived stops': (name: string) =>
            fleet.machine(name).exec(['systemctl', 'stop', 'keepalived']),
          'the holder loses power': (name: string) => lab.powerOff(name),
        }

        for (const [label, stop] of Object.entries(faults)) {
          for (let round = 0; round < rounds; round++) {
            const [holder] = await listDrawnMachines(page, 'data-holds')
            if (!holder) throw new Error('the page shows no holder')

            const newHolderShown = waitForNewHolder(page, holder)
            await sleep(100)

            const stoppedMs = Date.now()
            const [shownMs] = await Promise.all([newHolderShown, stop(holder)])
            note(`new holder on the page after ${label}`, (shownMs - stoppedMs) / 1000)
            await measure(['up', file])

            // The dashboard opens new connections after a change, and to a machine that was off.
            await sleep(6000)
          }
        }
      } finally {
        await browser.close()
        await stopAll()
      }
    },
  )

const compareHelp = (before: string): void => {
  const timeHelp = (entryPoint: string): number => {
    const startedMs = performance.now()
    if (spawnSync(process.execPath, [entryPoint, '--help']).status !== 0) {
      throw new Error(`${entryPoint} --help has failed`)
    }
    return performance.now() - startedMs
  }

  for (let round = 0; round < 3; round++) {
    note(
      'quorate --help, compared with before',
      median(Array.from({ length: 9 }, () => timeHelp(main) / timeHelp(before))),
    )
  }
}

const { QUORATE_BENCH_FILE: running, QUORATE_BENCH_BEFORE: before } = process.env
if (before) compareHelp(before)

if (running) {
  await watch(running).finally(stopAll)
} else {
  await withScratch('watch', ({ withCluster }) =>
    withCluster(
      renderInitialClusterFile({
        name: 'watch',
        controlPlanes: 3,
        workers: 2,
        balancers: 2,
        zones: 3,
        timing: 'fast',
      }),
      async (file) => {
        await measure(['up', file])
        await watch(file).finally(stopAll)
      },
    ),
  )
}

const kinds: [RegExp, string, number?][] = [
  [/at rest/, 'processors'],
  [/adds$/, '%', 10],
  [/adds/, '%'],
  [/^page/, 'kB', 120],
  [/holder/, 's', 2],
]

const figures = Object.entries(values).map(([name, samples]): Figure => {
  const [, unit = 'times', limit] = kinds.find(([pattern]) => pattern.test(name)) ?? []
  return { name, unit, values: samples, ...(limit ? { goal: { at: 'most', value: limit } } : {}) }
})

report('Cost and speed', figures)
