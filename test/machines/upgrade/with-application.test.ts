import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, describe, expect, it } from 'vitest'
import { knownVersions } from '../../../src/config/versions.js'
import { getJournalPath } from '../../../src/operate/state/state.js'
import { started, whenNewCaSigns } from '../../support/lab/clusters.js'
import {
  readKubeconfigAccess,
  startKeptWriters,
  writerNames,
} from '../../support/lab/kept-writers.js'
import { journalEvents, previewCommand } from '../../support/lab/previewed.js'
import { clusterInUse } from '../../support/shop/shop.js'

// The stage old-bundle has built the earlier version.
const [from = '', to = ''] = knownVersions.slice(-2)
const name = 't-in-use-up'

const { file, state, up, ok, run, killedAt, ssh, kubectl, shop, expectWorking, settled, down } =
  clusterInUse(name, {
    kubernetesVersion: from,
  })

const get = async (...args) => (await kubectl(file, ...args)).out.trim()

const listKubeletVersions = async () => [
  ...new Set(
    (await get('get', 'nodes', '-o', 'jsonpath={.items[*].status.nodeInfo.kubeletVersion}')).split(
      ' ',
    ),
  ),
]

const readCorefile = () =>
  get('-n', 'kube-system', 'get', 'cm', 'coredns', '-o', 'jsonpath={.data.Corefile}')

const readRootCA = () => shop('get', 'cm', 'kube-root-ca.crt', '-o', 'jsonpath={.data.ca\\.crt}')

const kubeletConfig = '/var/lib/kubelet/config.yaml'
let token = ''

beforeAll(async () => {
  await up()
  const data = {
    Corefile: `${await readCorefile()}\ncorp.example:53 {\n    forward . 10.99.0.254\n}\n`,
  }
  await kubectl(file, '-n', 'kube-system', 'patch', 'cm', 'coredns', '-p', JSON.stringify({ data }))
  await ssh(file, 'w-1', `echo 'maxPods: 77' >> ${kubeletConfig}; systemctl restart kubelet`)
  for (const map of writerNames) await kubectl(file, 'create', 'configmap', map)

  await kubectl(
    file,
    'create',
    'rolebinding',
    'writers',
    '--clusterrole=edit',
    '--serviceaccount=default:default',
  )

  token = await get('create', 'token', 'default', '--duration=3h')
})

const expectEdits = async () => {
  expect(await readCorefile()).toContain('corp.example')
  expect(await ssh(file, 'w-1', `cat ${kubeletConfig}`)).toContain('maxPods: 77')
  expect(await get('get', 'node', 'w-3', '-o', 'jsonpath={.spec.taints[*].key}')).toBe('dedicated')
}

/**
 * Queries the Service `web` until `stop`, with one retry. The client is a process on a control
 * plane, because a drain would evict a pod.
 */
const startVisitor = async () => {
  const query = `curl -sSf -m 5 -o /dev/null http://${await shop('get', 'service', 'web', '-o', 'jsonpath={.spec.clusterIP}')}/`
  const loop = `while sleep 0.1; do if ${query} 2> first || ${query} 2> second; then echo ok; else echo $(date +%T) $(cat first second); fi; done`
  await ssh(file, 'cp-1', `setsid sh -c '${loop}' > visits 2>&1 < /dev/null & echo $! > visitor`)
  return {
    stop: async () =>
      (await ssh(file, 'cp-1', 'kill -- -$(cat visitor); cat visits')).trim().split('\n'),
  }
}

/** The second control plane has begun to change, so the versions differ. */
const atSecondControlPlane = () => {
  let count = 0
  return (event) => started('control-plane/start/')(event) && ++count === 2
}

const journal = getJournalPath(name, 'lab', state)

/** Adds the steps that were running to the report of a failed write. */
const withSteps = (events) => (report) => {
  const [time] = /\d{4}-\S+Z/.exec(report) ?? []
  const steps = new Set()
  for (const { type, step } of events.filter(({ at }) => at <= time)) {
    if (type === 'run.started') steps.clear()
    if (type === 'step.started') steps.add(step)
    if (type === 'step.done') steps.delete(step)
  }

  return `${report} | ${[...steps].join(' ')}`
}

/**
 * Runs a command while clients use the application and write to the API. `before` runs after the
 * clients have started.
 */
const expectUnnoticed = async (args, before) => {
  const expectAsPreviewed = await previewCommand(journal, run, args)
  const visitor = await startVisitor()
  const writers = startKeptWriters(
    readKubeconfigAccess(join(state, 'labs', name, 'cluster', 'kubeconfig'), token),
  )

  await before()
  const { exit, out, err } = await run([...args, '-o', 'json'])
  const [writeStats, visits] = await Promise.all([writers.stop(), visitor.stop()])
  expect(exit, out.slice(-3000) + err).toBe(0)
  expect(Math.min(writeStats.writes, visits.length)).toBeGreaterThan(100)

  const events = journalEvents(journal)
  expect
    .soft(
      writeStats.failed.map(withSteps(events)),
      writeStats.retried.map(withSteps(events)).join('\n'),
    )
    .toEqual([])
  expect.soft(visits.filter((line) => line !== 'ok')).toEqual([])
  expectAsPreviewed()
  await expectWorking()
  await expectEdits()

  const { checks, clients } = JSON.parse(out)
  expect(new Set(checks.map(({ verdict }) => verdict))).toEqual(new Set(['True']))

  const findRetryingClient = (stats) =>
    stats.find((client) => client.name === 'new connection, one retry')

  const retryingClient = findRetryingClient(clients)
  expect(retryingClient.requests).toBeGreaterThan(100)
  expect(retryingClient.failed).toBeLessThan(retryingClient.requests / 10)

  const measuredEvent = events.find(
    ({ type, run }) => type === 'clients.measured' && run === events.at(-1).run,
  )
  expect(findRetryingClient(measuredEvent.clients).requests).toBeGreaterThan(100)
}

describe('a cluster with an application, under load', () => {
  it('is not upgraded unless the pause of its database is accepted', async () => {
    const { exit, err } = await run(['upgrade', file])
    expect([exit, err]).toEqual([1, expect.stringContaining('StatefulSet shop/db')])
    expect(await listKubeletVersions()).toEqual([from])
  })

  it('is upgraded, also if the command is killed while it changes the second control plane', async () => {
    const upgrade = ['upgrade', file, '--accept-loss']
    await expectUnnoticed(upgrade, async () => {
      await killedAt(upgrade, atSecondControlPlane())
      expect(readFileSync(file, 'utf8')).toContain(`kubernetesVersion: ${to}`)
      expect(await listKubeletVersions()).toContain(from)
    })
    expect(await listKubeletVersions()).toEqual([to])

    await ok(['check', file])
  })

  it('gets new CAs, also if the command is killed while the control planes have different ones', async () => {
    const before = await readRootCA()
    const rotate = ['certs', 'rotate-ca', file, '--yes', name]
    await expectUnnoticed(rotate, () => killedAt(rotate, whenNewCaSigns()))
    expect(await readRootCA()).not.toContain(before)
  })

  it('needs no change after that, and is removed', async () => {
    await settled(file)
    await down(name)
  })
})
