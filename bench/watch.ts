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
import { drawnWith, startBrowser } from '../test/dashboard/page/browser.js'
import { main, measure, start, stopAll } from './support/command.js'
import { collect, type Figure, median, report } from './support/figures.js'
import { carriersTime, machinesTime, timeOf } from './support/lab-time.js'
import { withScratch } from './support/scratch.js'
import { countFrom } from './support/settings.js'

// What the exporter and an open dashboard cost, and how fast the page shows a failover.
//   QUORATE_BENCH_FILE    the file of a running lab with keepalived, instead of a new one
//   QUORATE_BENCH_BEFORE  dist/cli/main.js of another version, to compare `quorate --help` with
const { values, note } = collect()
const [windowMs, restMs, startMs] = [300_000, 30_000, 16_000]
const rounds = countFrom('QUORATE_BENCH_ROUNDS', 3)
const { signal } = new AbortController()

/**
 * Milliseconds of CPU time in each second: on the machines, in their programs that no watcher asks,
 * and on this computer.
 */
type Rates = { machines: number; unasked: number; here: number }

const serve = async (args: readonly string[]): Promise<{ url: string; pid: number }> => {
  const child = start(args)
  child.stderr.pipe(process.stderr)

  const lines = createInterface(child.stdout)
  const [url] = (await once(lines, 'line', { signal: AbortSignal.timeout(30_000) })) as [string]
  return { url, pid: child.pid ?? 0 }
}

/** Resolves with the time at which the page shows one holder, and it is another one. */
const showsOther = (page: Page, previous: string): Promise<number> =>
  page.evaluate(`new Promise((resolve, reject) => {
    setTimeout(() => reject(new Error('the page shows no other holder')), 20000)
    new MutationObserver(() => {
      const holders = [...document.querySelectorAll('svg.map [data-holds]')].map((one) => one.dataset.machine)
      if (holders.length === 1 && holders[0] !== ${JSON.stringify(previous)}) resolve(Date.now())
    }).observe(document.body, { subtree: true, childList: true, attributes: true })
  })`)

const watch = (file: string): Promise<void> =>
  withReadOnlySession(
    file,
    { emit: () => {}, signal },
    async (session, { cluster, lab, fleet, state }) => {
      if (!lab) throw new Error(`${file} is no lab`)

      const during = async (
        work: () => Promise<unknown>,
        own = (): number => 0,
      ): Promise<Rates & { seconds: number }> => {
        const read = () => ({
          ...machinesTime(lab, cluster),
          here: carriersTime(lab, cluster),
          atMs: performance.now(),
        })

        const [before, ownBefore] = [read(), own()]
        await work()

        const [ownAfter, after] = [own(), read()]
        const seconds = (after.atMs - before.atMs) / 1000
        const here = after.here - before.here + ownAfter - ownBefore
        const [machines, unasked] = [
          (after.machines - before.machines) / seconds,
          (after.unasked - before.unasked) / seconds,
        ]

        return { machines, unasked, here: here / seconds, seconds }
      }

      const rests: Rates[] = []
      const rest = async (): Promise<unknown> => rests.push(await during(() => sleep(restMs)))

      const steady = async (pid: number): Promise<Rates> => {
        await sleep(startMs)
        return during(
          () => sleep(windowMs),
          () => timeOf([pid]),
        )
      }

      // These looks are too rare for the window. Each is measured by itself, and spread over its
      // interval.
      const looking = await getObserveOptions(session)
      await observeParts(looking, listWatchedParts(cluster))

      const rareParts = groupBy(
        listWatchedParts(cluster).filter((part) => pollIntervalsMs[part] > windowMs),
        (part) => pollIntervalsMs[part],
      )
      const rare: (Rates & { seconds: number; everyMs: number })[] = []

      const self = (): number => timeOf([process.pid])
      for (const [everyMs, parts] of rareParts) {
        rare.push({ everyMs, ...(await during(() => observeParts(looking, parts), self)) })
      }
      rare.push({
        everyMs: 3_600_000,
        ...(await during(() => findDrift(file, state, signal), self)),
      })

      await rest()
      const exporter = await serve(['exporter', file, '--listen', '127.0.0.1:0'])
      const scrapes = setInterval(async () => (await fetch(exporter.url)).text(), 15_000)
      const withExporter = await steady(exporter.pid).finally(() => clearInterval(scrapes))
      if (!/^quorate_virtual_ip_holders\S* 1$/m.test(await (await fetch(exporter.url)).text())) {
        throw new Error('the exporter sees no holder')
      }

      await stopAll()
      await rest()

      const browser = await startBrowser()
      try {
        const dashboard = await serve(['dashboard', file, '--no-open'])
        const page = await browser.newPage()
        const sizes: Promise<number>[] = []
        page.on('requestfinished', (request) =>
          sizes.push(request.sizes().then(({ responseBodySize }) => responseBodySize)),
        )
        await page.goto(dashboard.url)

        const withDashboard = await steady(dashboard.pid)
        note(
          'page, compressed',
          (await Promise.all(sizes)).reduce((sum, bytes) => sum + bytes, 0) / 1000,
        )

        const mean = (side: keyof Rates): number =>
          rests.reduce((sum, one) => sum + one[side], 0) / rests.length

        const added = (rates: Rates, side: keyof Rates): number => rates[side] - mean(side)

        const share = (rates: Rates, side: keyof Rates): number =>
          rare.reduce(
            (sum, one) => sum + (added(one, side) * one.seconds * 1000) / one.everyMs,
            added(rates, side),
          ) / mean('machines')

        for (const { machines } of rests) note('cluster at rest', machines / 1000)
        for (const [name, seen] of Object.entries({
          exporter: withExporter,
          dashboard: withDashboard,
        })) {
          // Other work on this computer makes the same work take more CPU time. The programs that no
          // watcher asks show by how much.
          const slower = seen.unasked / mean('unasked')
          const rates = { ...seen, machines: seen.machines / slower, here: seen.here / slower }
          note(`correction for other load during the ${name}`, slower)
          note(`${name} adds`, 100 * (share(rates, 'machines') + share(rates, 'here')))
          note(`${name} adds on the machines alone`, 100 * share(rates, 'machines'))
        }

        const faults = {
          'keepalived stops': (name: string) =>
            fleet.machine(name).exec(['systemctl', 'stop', 'keepalived']),
          'the holder loses power': (name: string) => lab.powerOff(name),
        }

        for (const [words, stop] of Object.entries(faults)) {
          for (let round = 0; round < rounds; round++) {
            const [holder] = await drawnWith(page, 'data-holds')
            if (!holder) throw new Error('the page shows no holder')

            const shown = showsOther(page, holder)
            await sleep(100)

            const stoppedMs = Date.now()
            const [shownMs] = await Promise.all([shown, stop(holder)])
            note(`new holder on the page after ${words}`, (shownMs - stoppedMs) / 1000)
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
  const msOf = (program: string): number => {
    const startedMs = performance.now()
    if (spawnSync(process.execPath, [program, '--help']).status !== 0) {
      throw new Error(`${program} --help has failed`)
    }
    return performance.now() - startedMs
  }

  for (let round = 0; round < 3; round++) {
    note(
      'quorate --help, compared with before',
      median(Array.from({ length: 9 }, () => msOf(main) / msOf(before))),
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

const figures = Object.entries(values).map(([name, all]): Figure => {
  const [, unit = 'times', most] = kinds.find(([pattern]) => pattern.test(name)) ?? []
  return { name, unit, values: all, ...(most ? { goal: { at: 'most', value: most } } : {}) }
})

report('Cost and speed', figures)
