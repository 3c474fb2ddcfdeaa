import { readFileSync, readlinkSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { getLocalArch } from '../../../src/base/architecture.js'
import { ensureBundle } from '../../../src/bundle/ensure.js'
import { defaults } from '../../../src/config/defaults.js'
import { cutPower } from '../../../src/lab/container.js'
import { labPaths } from '../../../src/lab/paths.js'
import { createTestImage, otherArch, useTempDirectories } from '../../image/support/images.js'
import { freePort, startRegistry } from '../../image/support/registry.js'
import { clusters, machine } from '../../support/lab/clusters.js'
import { findLabLeftovers } from '../../support/lab/traces.js'

const name = 't-images'
const lab = clusters(name)
const directory = useTempDirectories()
const paths = labPaths(lab.state, name)

const file = lab.file(name, {
  machines: [
    machine('m-1', 21, ['control-plane', 'etcd', 'balancer', 'worker']),
    machine('m-2', 22, ['worker']),
  ],
})

const env = { QUORATE_FILE: file, QUORATE_REGISTRIES: 'localhost' }
const ok = async (...args: string[]) => (await lab.ok(args, { env })).out
const registry = await startRegistry(directory())
afterAll(registry.stop)

let pauseBinary = ''

beforeAll(async () => {
  const bundle = await ensureBundle({
    kubernetesVersion: defaults.kubernetesVersion,
    source: 'auto',
    emit: () => undefined,
  })

  pauseBinary = String(bundle.binaries.pause)
  await ok('up')
})

const startPod = (pod: string, image: string, nodeName: string, policy = 'Always') => {
  const overrides = JSON.stringify({
    spec: { nodeName, terminationGracePeriodSeconds: 0, tolerations: [{ operator: 'Exists' }] },
  })

  return ok(
    'kubectl',
    'run',
    pod,
    `--image=${image}`,
    `--image-pull-policy=${policy}`,
    `--overrides=${overrides}`,
  )
}

const getPodEvents = (pod: string) =>
  ok('kubectl', 'get', 'events', `--field-selector=involvedObject.name=${pod}`)

/** Returns the digest of the image that the pod runs. */
const runPod = async (pod: string, image: string, node: string, policy?: string) => {
  await startPod(pod, image, node, policy)
  const { exit } = await lab.run(
    ['kubectl', 'wait', '--for=condition=Ready', `pod/${pod}`, '--timeout=90s'],
    { env },
  )
  if (exit !== 0) {
    expect.fail(
      `${await getPodEvents(pod)}\n${readFileSync(join(paths.dir, 'registry.log'), 'utf8')}`,
    )
  }

  return (
    await ok('kubectl', 'get', 'pod', pod, '-o', 'jsonpath={.status.containerStatuses[0].imageID}')
  )
    .split('@')
    .at(-1)
}

it('machines pull through this computer, once for all, and see why a pull fails', async () => {
  const web = createTestImage(directory(), {
    program: pauseBinary,
    processors: [otherArch, '386', getLocalArch()],
  })
  await registry.push(web.archive, 'web:1')

  const closedAddress = `localhost:${await freePort()}`
  await startPod('unreachable', `${closedAddress}/web`, 'm-2')

  const digests = await Promise.all([
    runPod('by-tag', `${registry.host}/web:1`, 'm-1'),
    runPod('by-digest', `${registry.host}/web@${web.digest}`, 'm-2'),
  ])

  expect(digests).toEqual([web.digest, web.digest])
  expect(Object.values(web.layers).map(registry.downloads)).toEqual([0, 0, 1])
  await expect
    .poll(() => getPodEvents('unreachable'), { timeout: 60_000 })
    .toContain(`${closedAddress} is unreachable: connection refused`)

  const direct = await lab.run(
    ['ssh', 'm-2', 'curl', '-sS', `http://10.99.0.254:${registry.port}/v2/`],
    { env },
  )

  expect(direct.err).toContain('Failed to connect')

  await registry.stop()
  const { pid } = JSON.parse(readFileSync(join(paths.dir, 'registry.json'), 'utf8'))
  process.kill(Number(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8')), 'SIGKILL')
  await expect
    .poll(
      async () =>
        (await lab.run(['ssh', 'm-2', 'curl', '-s', 'http://10.99.0.254:5000'], { env })).exit,
      { timeout: 30_000 },
    )
    .toBe(0)
  expect(await runPod('offline', `${registry.host}/web:1`, 'm-2')).toBe(web.digest)
})

it('loaded images reach every node, also one that was off or joins later', async () => {
  const app = createTestImage(directory(), {
    program: pauseBinary,
    name: 'app:latest',
    processors: ['386', getLocalArch()],
  })

  await cutPower(paths, name, 'm-2')
  const partialLoad = await lab.run(['image', 'load', app.archive, '-o', 'json'], { env })
  expect(partialLoad.exit, partialLoad.err).toBe(5)
  expect(JSON.parse(partialLoad.out).machines).toMatchObject([
    { name: 'm-1', changed: true },
    { name: 'm-2', problem: { code: 'Q4012' } },
  ])

  process.kill(-JSON.parse(readFileSync(join(paths.dir, 'registry.json'), 'utf8')).pid, 'SIGKILL')
  await ok('up')
  await ok('machine', 'add', 'm-3')
  expect(JSON.parse(await ok('image', 'list', '-o', 'json'))).toMatchObject([
    { digest: app.digest, present: ['m-1', 'm-2', 'm-3'] },
  ])
  expect(await ok('ssh', 'm-3', 'ctr', '-n', 'k8s.io', 'images', 'ls')).toMatch(
    /library\/app:latest .*pinned=pinned/,
  )
  expect(await ok('image', 'load', app.archive)).toContain('is already on 3 nodes')

  const digests = await Promise.all([
    runPod('never', 'app', 'm-3', 'Never'),
    runPod('always', 'app', 'm-2'),
    runPod('exact', `app@${app.digest}`, 'm-1', 'Never'),
  ])

  expect(digests).toEqual([app.digest, app.digest, app.digest])
  expect(JSON.parse(await ok('up', '-o', 'json')).changes).toEqual([])

  expect((await lab.run(['image', 'remove', 'app'], { env })).err).toContain(
    'Pod default/always, Pod default/exact, Pod default/never',
  )

  await ok('kubectl', 'delete', 'pods', '--all', '--wait=false')
  await ok('image', 'remove', 'app')
  for (const node of ['m-1', 'm-2', 'm-3']) {
    expect(await ok('ssh', node, 'ctr', '-n', 'k8s.io', 'images', 'ls')).not.toContain(app.digest)
  }
})

it('leaves nothing behind', async () => {
  const { pid } = JSON.parse(readFileSync(join(paths.dir, 'registry.json'), 'utf8'))
  const namespace = readlinkSync(`/proc/${pid}/ns/net`)
  await ok('down')
  expect(findLabLeftovers(name, lab.state, namespace)).toEqual([])
})
