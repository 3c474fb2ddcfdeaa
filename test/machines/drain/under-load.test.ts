import { beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { knownVersions } from '../../../src/config/versions.js'
import type { Event } from '../../../src/model/event.js'
import { listPlannedSteps } from '../../../src/model/plan.js'
import { clusters } from '../../support/lab/clusters.js'
import { applications, getPlanName } from '../../support/under-load/applications.js'
import { type Clients, type LoadResult, startClients } from '../../support/under-load/clients.js'
import { type LoadLab, openLoadLab, renderClusterFile } from '../../support/under-load/lab.js'
import {
  areDeploymentsReady,
  installStore,
  isStoreReady,
  listPods,
  placeApplications,
  waitForPods,
} from '../../support/under-load/placement.js'

// The stage old-bundle has built the earlier version.
const [from = '', to = ''] = knownVersions.slice(-2)
const name = 't-under-load'
const { state, write, ok, down } = clusters(name)

// With fewer control planes, a reboot stops the API, which requires --force.
const file = write(name, renderClusterFile(name, 3).replace(to, from))
let lab: LoadLab

beforeAll(async () => {
  await ok(['up', file])
  lab = await openLoadLab(state, file)
  await installStore(lab)
})

const listNodeInfo = async (field: string): Promise<string[]> =>
  (await lab.kubectl('get', 'nodes', '-o', `jsonpath={..nodeInfo.${field}}`)).split(' ')

const listAnnouncedOutages = async (args: readonly string[]): Promise<string[]> => {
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
const runUnderLoad = async (args: readonly string[]) => {
  const clients = await startClients(lab)
  onTestFinished(clients.kill)

  const steps: string[] = []
  const { ms } = await ok([...args, '-o', 'events'], {
    onEvent: (event) => {
      avoidRebootingMachine(clients, event)
      if (event.type === 'step.done' && event.changed) {
        steps.push(`${event.at} ${event.step} ended after ${Math.round(event.ms)} ms`)
      }
    },
  })

  const pods = await listPods(lab)
  await waitForPods(lab, 'the store was ready', isStoreReady)

  return { ms, steps, pods, load: await clients.stop() }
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

const expectOnlyAnnouncedOutages = async (command: readonly string[]): Promise<void> => {
  const args = [...command, file]
  await placeApplications(lab)
  const oldPods = (await listPods(lab)).map(({ uid }) => uid)
  const outages = await listAnnouncedOutages(args)

  const { ms, steps, pods, load } = await runUnderLoad(args)
  const title = `${command.join(' ')} took ${Math.round(ms / 1000)} s`
  console.log([title, ...describeLoad(load)].join('\n  '))

  // A plan must not excuse failures by announcing more outages than necessary.
  expect.soft(outages).toEqual(applications.filter(({ optsOut }) => optsOut).map(getPlanName))
  expect.soft(pods.filter(({ uid }) => oldPods.includes(uid))).toEqual([])
  expect.soft(areDeploymentsReady(pods) && isStoreReady(pods), JSON.stringify(pods)).toBe(true)

  const unannouncedFailures = applications
    .filter((application) => !application.isBare && !outages.includes(getPlanName(application)))
    .flatMap(({ name }) => load.applications[name].failures.map((text) => `${text} (${name})`))
  expect
    .soft([...unannouncedFailures, ...load.writes.failures].sort(), steps.join('\n'))
    .toEqual([])
  expect.soft(load.lostWrites).toEqual([])

  // These show that the clients ran, and that they notice a pod that stops.
  for (const { requests } of [...Object.values(load.applications), load.writes]) {
    expect(requests).toBeGreaterThan(100)
  }
  expect(load.applications['opted-out'].failures).not.toEqual([])
  expect(load.moves).not.toEqual([])
}

describe('applications lose no write, and no request outside an announced outage', () => {
  it('while all machines reboot', async () => {
    const oldBootIds = await listNodeInfo('bootID')

    await expectOnlyAnnouncedOutages(['machine', 'reboot', '--all'])
    expect((await listNodeInfo('bootID')).filter((id) => oldBootIds.includes(id))).toEqual([])
  })

  it('in an upgrade to the next minor version', async () => {
    expect(new Set(await listNodeInfo('kubeletVersion'))).toEqual(new Set([from]))

    await expectOnlyAnnouncedOutages(['upgrade'])
    expect(new Set(await listNodeInfo('kubeletVersion'))).toEqual(new Set([to]))
  })
})

it('the cluster is removed', () => down(name))
