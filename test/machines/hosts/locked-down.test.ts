import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { loadCluster } from '../../../src/config/load.js'
import { type Lab, openLab } from '../../../src/lab/lab.js'
import { buildNsenterPrefix } from '../../../src/lab/network.js'
import { machine } from '../../support/lab/clusters.js'
import { labImage, labState } from '../../support/lab/lab-state.js'
import { quorate } from '../../support/lab/quorate.js'

const name = 't-hardened'
const { root, clean } = labState(name)
const cwd = mkdtempSync(join(tmpdir(), 'quorate-hardened-'))
const file = join(cwd, 'cluster.yaml')

const machines = [
  machine('cp-1', 21, ['control-plane', 'etcd', 'balancer', 'worker']),
  machine('w-1', 31, ['worker']),
]

const renderClusterFile = (spec: object): string =>
  stringify({
    apiVersion: 'quorate.dev/v1alpha1',
    kind: 'Cluster',
    metadata: { name },
    spec: {
      endpoint: { address: '10.99.0.10' },
      machines,
      addons: { networkPolicies: false },
      ...spec,
    },
  })

/** Nothing listens at the proxy, so every request to it fails. */
const harden = `set -e
echo 'echo authorised use only; umask 077; export https_proxy=http://127.0.0.1:9 http_proxy=http://127.0.0.1:9' >> /root/.bashrc
mount -t tmpfs -o noexec tmp /tmp
mount --bind -o ro /etc/hosts /etc/hosts`

let lab: Lab

afterAll(async () => {
  await lab?.fleet.close()
  await clean()
  rmSync(cwd, { recursive: true, force: true })
})

const ok = async (...args: string[]): Promise<string> => {
  const result = await quorate(args, {
    state: join(cwd, 'state'),
    cwd,
    prefix: buildNsenterPrefix(lab.paths),
    limitMs: 400_000,
  }).ended

  expect(result.exit, `${args.join(' ')}\n${result.out}${result.err}`).toBe(0)

  return result.out
}

it('builds a cluster on hosts with a proxy, a strict umask, a banner, noexec on /tmp and a read-only /etc/hosts', async () => {
  const { cluster } = loadCluster(renderClusterFile({}), file)
  const empty = join(cwd, 'empty')
  mkdirSync(empty)

  const bareImage = { ...(await labImage()), layer: empty, containerd: empty, digest: 'nothing' }
  lab = openLab(cluster, root)
  await lab.prepare()

  await Promise.all(
    machines.map((host) =>
      lab.boot(host.name, bareImage).then(() => lab.fleet.machine(host.name).sh(harden)),
    ),
  )

  writeFileSync(
    file,
    renderClusterFile({
      ssh: { user: 'root', identityFile: lab.paths.identity, knownHostsFile: lab.paths.knownHosts },
    }),
  )

  await ok('apply', file)
  // The API server has the proxy, and reaches a kubelet without it.
  expect(
    await lab.fleet.machine('cp-1').read('/etc/kubernetes/manifests/kube-apiserver.yaml'),
  ).toContain('http://127.0.0.1:9')
  expect(
    await ok('kubectl', '--file', file, '--', 'get', '--raw', '/api/v1/nodes/w-1/proxy/healthz'),
  ).toBe('ok')
})
