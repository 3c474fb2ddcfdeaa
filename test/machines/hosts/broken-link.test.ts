import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { openLab } from '../../../src/lab/lab.js'
import type { Event } from '../../../src/model/event.js'
import { clusters, machine, started } from '../../support/lab/clusters.js'
import { labImage, labState, machinesOnly } from '../../support/lab/lab-state.js'
import { type Link, openLink } from '../../support/lab/link.js'

/** The link between the operator and three bare hosts breaks. Each test needs the one before. */
const name = 't-link'

const machines = [1, 2, 3].map((n) =>
  machine(`cp-${n}`, 20 + n, ['control-plane', 'etcd', 'worker', 'balancer']),
)

const { root, clean } = labState(name)
const lab = openLab({ ...machinesOnly(name, 0, '10.99.0.0/24'), machines }, root)
const operator = clusters()
const ssh = { user: 'root', identityFile: lab.paths.identity, knownHostsFile: lab.paths.knownHosts }

const writeClusterFile = (fields: object = {}) =>
  operator.file(name, { ssh, machines, timing: 'standard', ...fields })

let link: Link

const sh = async (host: string, script: string) =>
  (await lab.fleet.machine(host).sh(script)).stdout.trim()

const kubectl = (args: string) =>
  sh(
    'cp-1',
    `kubectl --kubeconfig /etc/kubernetes/admin.conf --server https://10.99.0.10:6443 ${args}`,
  )

/** Returns the stderr of an `apply` whose link breaks `afterMs` after the first matching event. */
const applyUntil = async (
  file: string,
  mode: 'silent' | 'reset',
  matches: (event: Event) => boolean,
  afterMs = 0,
) => {
  let isCut = false

  const onEvent = (event: Event) => {
    if (isCut || !matches(event)) return
    isCut = true
    setTimeout(() => link.cut(mode), afterMs)
  }

  const { exit, out, err } = await operator.run(['apply', file, '-o', 'events'], {
    prefix: link.prefix,
    onEvent,
  })
  link.mend()

  expect({ isCut, exit }, out.slice(-3000) + err).toEqual({
    isCut: true,
    exit: expect.toBeOneOf([1, 5]),
  })

  return err
}

const expectCompleted = async (file: string) => {
  await operator.ok(['apply', file], { prefix: link.prefix })
  const { out } = await operator.ok(['apply', file, '-o', 'json'], { prefix: link.prefix })
  expect(JSON.parse(out)).toMatchObject({ alreadyUp: true, changes: [] })
}

beforeAll(async () => {
  const empty = join(operator.cwd, 'empty')
  mkdirSync(empty)

  const bare = { ...(await labImage()), layer: empty, containerd: empty, digest: 'nothing' }
  await lab.prepare(undefined, { pulls: false })
  await Promise.all(machines.map((host) => lab.boot(host.name, bare)))
  link = await openLink(lab.fleet, '10.99.0.0/24')
})

afterAll(async () => {
  link?.close()
  await lab.fleet.close()
  await clean()
})

it('drops all packets during the upload, and the same command builds the cluster', async () => {
  expect(await applyUntil(writeClusterFile(), 'silent', () => link.sent > 50e6)).toMatch(
    /was lost during "upload.*same command again/s,
  )
  for (const host of machines) expect(await sh(host.name, 'ls /usr/local/bin')).toBe('')
  await expectCompleted(writeClusterFile())
})

it('is reset while an API server restarts, the cluster serves meanwhile, and the same command completes the change', async () => {
  await kubectl('create configmap kept --from-literal=a=b')
  const file = writeClusterFile({
    controlPlane: { extraArgs: { apiServer: { 'event-ttl': '2h' } } },
  })

  const countChangedServers = async () =>
    (
      await Promise.all(
        machines.map((host) =>
          sh(host.name, 'pgrep -fc "^kube-apiserver.* --event-ttl=2h" || true'),
        ),
      )
    ).join('')

  expect(await applyUntil(file, 'reset', started('control-plane/start'), 4000)).toContain(
    'not changed; previous configuration',
  )
  expect(await countChangedServers()).toMatch(/^0*1?0*$/)
  expect(await kubectl('get configmap kept -o jsonpath={.data.a}')).toBe('b')

  await expectCompleted(file)
  expect(await countChangedServers()).toBe('111')
  expect(await kubectl('get configmap kept -o jsonpath={.data.a}')).toBe('b')
})
