import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { getLocalArch } from '../../../src/base/architecture.js'
import { ensureBundle } from '../../../src/bundle/ensure.js'
import { defaults } from '../../../src/config/defaults.js'
import { openLab } from '../../../src/lab/lab.js'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { createTestImage, otherArch } from '../../image/support/images.js'
import { machine } from '../../support/lab/clusters.js'
import { labImage, labState, machinesOnly } from '../../support/lab/lab-state.js'
import { openLaptop } from '../../support/laptop/laptop.js'

/**
 * The life of a cluster on three hosts, from a computer that can run none of its binaries. Each
 * test needs the one before.
 */
const name = 't-laptop'
const { kubernetesVersion } = defaults

const machines = [1, 2, 3].map((n) =>
  machine(`cp-${n}`, 20 + n, ['control-plane', 'etcd', 'worker', 'balancer']),
)

const { root, clean } = labState(name)
const lab = openLab({ ...machinesOnly(name, 0, '10.99.0.0/24'), machines }, root)
let laptop: Awaited<ReturnType<typeof openLaptop>>

const ok = async (...args: string[]) => {
  const result = await laptop.run(args)
  expect(result.exit, `${args.join(' ')}\n${result.out}\n${result.err}`).toBe(0)
  return result
}

const sh = async (host: string, script: string) => (await lab.fleet.machine(host).sh(script)).stdout

const writeClusterFile = (fields: object = {}) => {
  const spec = {
    endpoint: { address: '10.99.0.10' },
    timing: 'standard',
    ssh: laptop.ssh,
    addons: { networkPolicies: false },
    machines,
    ...fields,
  }

  writeFileSync(
    laptop.at('cluster.yaml'),
    stringify({ apiVersion: 'quorate.dev/v1alpha1', kind: 'Cluster', metadata: { name }, spec }),
  )
}

const expectNoScratchLeftovers = async () => {
  for (const host of machines) {
    expect(await sh(host.name, 'ls /usr/local; pgrep -lu 65533 || true')).not.toMatch(
      /quorate-try|^\d/m,
    )
  }
}

beforeAll(async () => {
  const empty = join(root, 'empty')
  mkdirSync(empty)

  const bare = { ...(await labImage()), layer: empty, containerd: empty, digest: 'nothing' }
  await lab.prepare(undefined, { pulls: false })
  await Promise.all(machines.map((host) => lab.boot(host.name, bare)))

  const bundle = await ensureBundle({ kubernetesVersion, source: 'auto', emit: () => undefined })
  const [path, kubectl] = [
    `/dl.k8s.io/${kubernetesVersion}/bin/darwin/${otherArch}/kubectl`,
    readFileSync(bundle.binaries.kubectl),
  ]
  const checksum = Buffer.from(createHash('sha512').update(kubectl).digest('hex'))

  laptop = await openLaptop(lab.paths, bundle, { [path]: kubectl, [`${path}.sha512`]: checksum })
})

afterAll(async () => {
  await laptop?.close()
  await lab.fleet.close()
  await clean()
})

it('up suggests a container, and elect says that it needs Linux', async () => {
  const { exit, err } = await laptop.run(['up'])
  expect([exit, err]).toEqual([
    2,
    expect.stringMatching(`${problemCodes['linux-required']}[^]*container`),
  ])
  expect(
    (await laptop.run(['elect', '--lock', 'a', '--etcd', 'http://127.0.0.1:1', '--', 'node'])).err,
  ).toContain('needs Linux')
})

it('apply downloads the binaries for the hosts, and lets a host validate the settings first', async () => {
  writeClusterFile({
    kubelet: { config: { maxPodz: 5 } },
    controlPlane: { extraArgs: { scheduler: { 'no-such': 'flag' } } },
  })

  const { exit, err } = await laptop.run(['apply', 'cluster.yaml'])
  expect([exit, err]).toEqual([2, expect.stringContaining('unknown field maxPodz')])
  expect(err).toContain('unknown flag: --no-such')
  await expectNoScratchLeftovers()
})

it('the bundle goes through an archive, and builds the cluster without the mirror', async () => {
  await ok('bundle', 'export', 'bundle.tar')
  renameSync(laptop.at('.cache'), laptop.at('former-cache'))
  await ok('bundle', 'import', 'bundle.tar')
  await ok('bundle', 'verify')

  // The hosts share the disk of this computer, which may be nearly full.
  writeClusterFile({
    kubelet: {
      config: {
        maxPods: 50,
        evictionHard: { 'nodefs.available': '1Gi', 'imagefs.available': '1Gi' },
      },
    },
  })

  const result = await laptop.run(['apply', 'cluster.yaml'], {
    env: { QUORATE_RELEASES_URL: 'http://127.0.0.1:1' },
  })
  expect(result.exit, result.err).toBe(0)
  expect(result.err).not.toContain('not checked')
  expect(JSON.parse((await ok('apply', 'cluster.yaml', '-o', 'json')).out)).toMatchObject({
    alreadyUp: true,
  })
})

it('status, check, kubectl and doctor work', async () => {
  await ok('status', 'cluster.yaml')
  await ok('check', 'cluster.yaml')
  expect(
    (await ok('kubectl', '--file', 'cluster.yaml', '--', 'get', 'nodes', '-o', 'name')).out,
  ).toBe('node/cp-1\nnode/cp-2\nnode/cp-3\n')

  writeFileSync(laptop.at('haproxy.cfg'), await sh('cp-1', 'cat /etc/haproxy/haproxy.cfg'))
  await ok('doctor', 'haproxy.cfg')
})

it('report has the failure of an exec probe, without the password in its command', async () => {
  const kubectl = (...args: string[]) => ok('kubectl', '--file', 'cluster.yaml', '--', ...args)
  const password = 'planted-4-the-probe'
  const images = await sh('cp-1', '/usr/local/bin/ctr --namespace k8s.io images ls -q')
  const image = images.split('\n').find((reference) => reference.includes('/pause:'))

  // The image has no redis-cli, so the kubelet logs the whole command.
  const readinessProbe = {
    periodSeconds: 2,
    exec: { command: ['redis-cli', '-a', password, 'ping'] },
  }

  const spec = {
    nodeName: 'cp-1',
    terminationGracePeriodSeconds: 1,
    containers: [{ name: 'cache', image, readinessProbe }],
  }

  writeFileSync(
    laptop.at('pod.yaml'),
    stringify({ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'cache' }, spec }),
  )
  await kubectl('apply', '--filename', laptop.at('pod.yaml'))

  await expect
    .poll(() => sh('cp-1', 'journalctl --unit kubelet --lines 50'), {
      timeout: 120_000,
      interval: 1000,
    })
    .toContain(password)

  for (const cluster of ['cluster.yaml', name]) {
    const { err } = await ok('report', cluster, '--to', 'report.tar.gz')
    const content = execFileSync('tar', ['-xOzf', laptop.at('report.tar.gz')], {
      encoding: 'utf8',
      maxBuffer: 2 ** 26,
    })

    expect(err).toContain('No filter can recognise')
    expect(content).toMatch(/ExecSync cmd from runtime service failed.*executable file not found/)
    expect(content).toMatch(/^=== df .*\n(?:df: .*\n)*Mounted on +Type/m)
    expect(content).not.toContain(password)
  }

  await kubectl('delete', 'pod', 'cache')
})

it('image load takes the image for the hosts, and not that for this computer', async () => {
  const { archive, layers } = createTestImage(laptop.at('images'), {
    name: 'example.com/web:1',
    processors: [otherArch, getLocalArch()],
  })
  await ok('image', 'load', '--file', 'cluster.yaml', archive)

  const content = await sh('cp-2', '/usr/local/bin/ctr --namespace k8s.io content ls -q')
  expect([getLocalArch(), otherArch].map((arch) => content.includes(layers[arch]))).toEqual([
    true,
    false,
  ])
})

it('a drill measures a fault', async () => {
  await ok('drill', 'cluster.yaml', '--only', 'proxy-stop', '--yes', name)
})

it('restore reads a snapshot of etcd on a host, and brings its data back', async () => {
  const kubectl = (...args: string[]) => ok('kubectl', '--file', 'cluster.yaml', '--', ...args)
  await kubectl('create', 'configmap', 'kept')
  await ok('backup', 'create', 'cluster.yaml', '--to', laptop.at('tmp'))

  const keys = '--cacert ca.crt --cert healthcheck-client.crt --key healthcheck-client.key'
  await sh(
    'cp-1',
    `cd /etc/kubernetes/pki/etcd && /usr/local/bin/etcdctl ${keys} snapshot save /root/raw.db`,
  )
  writeFileSync(laptop.at('raw.db'), Buffer.from(await sh('cp-1', 'base64 /root/raw.db'), 'base64'))
  await kubectl('delete', 'configmap', 'kept')
  await ok('restore', 'raw.db', 'cluster.yaml', '--yes', name)
  await kubectl('get', 'configmap', 'kept')

  await expectNoScratchLeftovers()
})

it('leave removes the cluster', async () => {
  await ok('leave', 'cluster.yaml', '--yes', name)
  expect(await sh('cp-1', 'ls /usr/local/bin')).toBe('')
  expect(readdirSync(laptop.at('tmp')).filter((entry) => entry.startsWith('quorate-try'))).toEqual(
    [],
  )
})
