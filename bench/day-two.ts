import { renderInitialClusterFile } from '../src/config/init.js'
import { loadCluster } from '../src/config/load.js'
import { openLab } from '../src/lab/lab.js'
import type { ClientStats, Event } from '../src/model/event.js'
import { sumClientFigures } from '../src/operate/change/measured-change.js'
import { getStateRoot } from '../src/operate/state/state.js'
import { measure } from './support/command.js'
import { collect, report, toFigures } from './support/figures.js'
import { createMachineRunner } from './support/on-machines.js'
import { withScratch } from './support/scratch.js'
import { readCountSetting, selectCases } from './support/settings.js'

// Changes of a cluster that serves users: a reboot of all machines, a new machine for a control
// plane that was lost with its disk, and new CAs. Clients measure each one. Then a recovery without
// a quorum.
//   QUORATE_BENCH_ROUNDS=3   runs of each change
//   QUORATE_BENCH_ONLY=reboot,replace   only these
//   QUORATE_BENCH_WORKERS=12   number of workers
const rounds = readCountSetting('QUORATE_BENCH_ROUNDS', 1)
const only = selectCases(['replace', 'reboot', 'rotate-ca', 'recover'])
const isSelected = (name: string): boolean => only.includes(name)
const workers = readCountSetting('QUORATE_BENCH_WORKERS', 2)

const clusterText = renderInitialClusterFile({
  name: 'day-two',
  controlPlanes: 3,
  workers,
  balancers: 2,
  zones: 3,
})

const lostMachine = 'cp-2'

const { values, note } = collect()

/** Shows on stderr which steps were running when requests failed. */
const showFailures = (change: string, events: readonly Event[]): void => {
  const running = new Set<string>()
  for (const event of events) {
    if (event.type === 'step.started') running.add(event.step)
    if (event.type === 'step.done') running.delete(event.step)
    if (event.type === 'clients.sampled' && event.recent.failed > 0) {
      console.error(
        `${event.at} ${change}: ${event.recent.failed} requests failed during ${[...running].join(', ')}`,
      )
    }
  }
}

/** Runs a change, and notes what its clients measured. */
const withClients = async (
  change: string,
  args: readonly string[],
): Promise<{ ms: number; events: Event[] }> => {
  const { ms, out } = await measure([...args, '-o', 'events'], 600_000)
  const events = out
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Event)

  showFailures(change, events)
  const clients = sumClientFigures(
    events.flatMap((event) => (event.type === 'clients.measured' ? event.clients : [])),
  )
  const findClient = (name: string): ClientStats | undefined =>
    clients.find((client) => client.name === name && client.requests > 0)

  note(
    `${change}: requests that failed twice`,
    findClient('new connection, one retry')?.failed ?? Number.NaN,
  )
  note(
    `${change}: longest time without a write`,
    (findClient('writes')?.longestMs ?? Number.NaN) / 1000,
  )

  return { ms, events }
}

const measureChange = async (command: string, args: readonly string[]): Promise<void> =>
  note(command, (await withClients(command, args)).ms / 1000)

/**
 * Deletes a machine with its disk, and replaces it. The time starts when the new machine responds
 * over SSH.
 */
const measureReplacement = async (file: string): Promise<void> => {
  const { cluster } = loadCluster(clusterText, file)
  if (!cluster) throw new Error('the file does not load')

  const lab = openLab(cluster, getStateRoot())
  await lab.remove(lostMachine)
  await lab.fleet.close()

  const { events } = await withClients('machine replace', ['machine', 'replace', lostMachine, file])
  const findEventTime = (matches: (event: Event) => boolean): number =>
    Date.parse(events.find(matches)?.at ?? '')

  const reachedAtMs = findEventTime(
    (event) => event.type === 'step.done' && event.step === `machines/reach/${lostMachine}`,
  )
  const healthyAtMs = findEventTime(
    (event) => event.type === 'step.done' && event.step === 'claims/hold',
  )
  note('machine replace', (healthyAtMs - reachedAtMs) / 1000)
}

const measureRecovery = async (file: string): Promise<void> => {
  const wipeEtcd =
    'systemctl stop kubelet; kill -KILL $(pidof etcd); rm -rf /var/lib/etcd/member; systemctl start kubelet'
  await createMachineRunner(file)(['cp-2', 'cp-3'], wipeEtcd)
  note('recover', (await measure(['recover', file, '--yes', 'day-two'])).ms / 1000)
}

await withScratch('day-two', async ({ withCluster }) => {
  await measure(['bundle', 'build'], 3_600_000)
  for (let round = 0; round < rounds; round++) {
    await withCluster(clusterText, async (file) => {
      await measure(['up', file, '-o', 'json'])
      if (isSelected('replace')) await measureReplacement(file)
      if (isSelected('reboot')) {
        await measureChange('machine reboot --all', ['machine', 'reboot', '--all', file])
      }
      if (isSelected('rotate-ca')) {
        await measureChange('certs rotate-ca', ['certs', 'rotate-ca', file, '--yes', 'day-two'])
      }
      if (isSelected('recover')) await measureRecovery(file)
    })
  }
})

const goals: Readonly<Record<string, number>> = {
  'machine reboot --all: requests that failed twice': 0,
  'machine reboot --all: longest time without a write': 1,
  'certs rotate-ca: longest time without a write': 5,
  recover: 90,
  'machine replace': 20,
  'machine replace: requests that failed twice': 0,
}

report(
  `Changes of a cluster that serves users: 3 control planes, 2 balancers, ${workers} workers`,
  toFigures(values, goals),
)
