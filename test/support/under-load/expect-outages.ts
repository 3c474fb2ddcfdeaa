import { readFileSync } from 'node:fs'
import { expect, onTestFinished } from 'vitest'
import type { Event } from '../../../src/model/event.js'
import { listPlannedSteps } from '../../../src/model/plan.js'
import type { clusters } from '../lab/clusters.js'
import { getPlanName, listApplications } from './applications.js'
import { type Clients, type LoadResult, startClients } from './clients.js'
import type { LoadLab } from './lab.js'
import {
  areDeploymentsReady,
  isStoreReady,
  listPods,
  placeApplications,
  waitForPods,
} from './placement.js'

type Run = ReturnType<typeof clusters>['ok']

const listAnnouncedOutages = async (ok: Run, args: readonly string[]): Promise<string[]> => {
  const preview = JSON.parse((await ok([...args, '--dry-run', '-o', 'json'])).out)
  const outages = listPlannedSteps(preview.plan ?? preview)
    .flatMap(({ disruptions = [] }) => disruptions)
    .filter(({ effect }) => effect === 'down')

  return [...new Set(outages.map(({ application }) => application))]
}

/** A machine that reboots cannot forward requests, which is not a failure of an application. */
const avoidRebootingMachine = (clients: Clients, event: Event): void => {
  const [, machine] = /^reboot\/machine\/(.+)/.exec('step' in event ? event.step : '') ?? []
  if (!machine) return

  if (event.type === 'step.started') clients.avoid(machine)
  if (event.type === 'step.done') clients.use(machine)
}

/** Runs a command under load. `steps` has the times of its steps, to explain a failed request. */
const runUnderLoad = async (lab: LoadLab, ok: Run, args: readonly string[]) => {
  const clients = await startClients(lab)
  onTestFinished(clients.kill)

  const events: Event[] = []
  const steps: string[] = []
  const { ms } = await ok([...args, '-o', 'events'], {
    onEvent: (event) => {
      events.push(event)
      avoidRebootingMachine(clients, event)
      if (event.type === 'step.done' && event.changed) {
        steps.push(`${event.at} ${event.step} ended after ${Math.round(event.ms)} ms`)
      }
    },
  })

  const pods = await listPods(lab)
  await waitForPods(lab, 'the store was ready', isStoreReady)

  return { ms, events, steps, pods, load: await clients.stop() }
}

/** What can fail a request besides a step: a node or pod that was not ready, and a lack of CPU. */
const describeConditions = async (lab: LoadLab): Promise<string[]> => {
  const columns =
    'LAST:.lastTimestamp,COUNT:.count,REASON:.reason,OF:.involvedObject.name,TEXT:.message'
  const events = await lab.kubectl(
    'get',
    'events',
    '--all-namespaces',
    `--output=custom-columns=${columns}`,
  )

  return [
    ...events.split('\n').filter((line) => / (NodeNotReady|Unhealthy) /.test(line)),
    `CPU pressure: ${readFileSync('/proc/pressure/cpu', 'utf8').split('\n')[0]}`,
  ]
}

const describeLoad = ({
  applications: visits,
  writes,
  moves,
  lostWrites,
}: LoadResult): string[] => [
  ...Object.entries({ ...visits, writes }).map(
    ([subject, { requests, failures, slowestMs }]) =>
      `${subject}: ${failures.length} of ${requests} failed, the slowest took ${slowestMs} ms`,
  ),
  `${lostWrites.length} writes were lost, and the writer moved ${moves.length} times`,
]

/** Places the applications, and runs a command under load. Returns its events. */
export const expectOnlyAnnouncedOutages = async (
  lab: LoadLab,
  ok: Run,
  args: readonly string[],
): Promise<Event[]> => {
  const applications = listApplications(lab.workers)
  await placeApplications(lab)
  const oldPods = (await listPods(lab)).map(({ uid }) => uid)
  const outages = await listAnnouncedOutages(ok, args)

  const { ms, events, steps, pods, load } = await runUnderLoad(lab, ok, args)
  const title = `${args.slice(0, -1).join(' ')} took ${Math.round(ms / 1000)} s`
  console.log([title, ...describeLoad(load)].join('\n  '))

  // A plan must not excuse failures by announcing more outages than necessary.
  expect.soft(outages).toEqual(applications.filter(({ optsOut }) => optsOut).map(getPlanName))
  expect.soft(pods.filter(({ uid }) => oldPods.includes(uid))).toEqual([])
  expect.soft(areDeploymentsReady(lab, pods) && isStoreReady(pods), JSON.stringify(pods)).toBe(true)

  const unannouncedFailures = applications
    .filter((application) => !application.isBare && !outages.includes(getPlanName(application)))
    .flatMap(({ name }) => load.applications[name].failures.map((text) => `${text} (${name})`))
  const failures = [...unannouncedFailures, ...load.writes.failures].sort()
  const conditions =
    failures.length > 0
      ? await describeConditions(lab).catch((error) => [`cannot read the conditions: ${error}`])
      : []
  expect.soft(failures, [...steps, ...conditions].join('\n')).toEqual([])
  expect.soft(load.lostWrites).toEqual([])

  // These show that the clients ran, and that they notice a pod that stops.
  for (const { requests } of [...Object.values(load.applications), load.writes]) {
    expect(requests).toBeGreaterThan(100)
  }
  expect(load.applications['opted-out'].failures).not.toEqual([])
  expect(load.moves).not.toEqual([])

  return events
}
