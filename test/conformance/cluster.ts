import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { runProcess } from '../../src/machine/process.js'
import { packageFile, packageProgram } from '../../src/package.js'
import type { TestedCluster } from './results.js'
import type { Suite } from './suite.js'

const name = 'conformance'
const workers = ['w-1', 'w-2']

/**
 * Nodes pull the test images from this registry. It runs on each of them, because containerd needs
 * no certificate for localhost.
 */
export const registry = { host: 'localhost:5100', port: 5100 }

/** Without settings for this registry, a lab machine would query the mirror on this computer. */
const settingsDirectory = `/etc/containerd/certs.d/${registry.host}`

const startRegistry = `rm -rf /var/registry && mkdir /var/registry && tar -x -C /var/registry &&
mkdir -p ${settingsDirectory} && echo 'server = "http://${registry.host}"' >${settingsDirectory}/hosts.toml &&
systemd-run --quiet --unit=test-registry /var/registry/server fake-registry-server --port ${registry.port}`

export interface TestCluster {
  /** The prefix that runs a command in the cluster's network. */
  inside: readonly string[]
  kubeconfig: string
  remove(): Promise<void>
}

/**
 * Creates the default cluster with one version of Kubernetes, or upgrades it to this version `from`
 * another, and starts the registry on its workers. `images` is the directory that the registry
 * serves. First removes the remains of a killed run. If it fails, it removes the new cluster.
 */
export const startCluster = async (
  { dir, images, etcdImage, bundle }: Pick<Suite, 'dir' | 'images' | 'etcdImage' | 'bundle'>,
  { version, from, hardened }: TestedCluster,
  signal: AbortSignal,
): Promise<TestCluster> => {
  process.env.QUORATE_STATE = join(dir, 'state')
  const quorate = [process.execPath, packageProgram('cli/main')] as const
  const file = join(dir, 'cluster.yaml')
  const remove = async () =>
    void (await runProcess([...quorate, 'down', file], { timeoutMs: 120_000 }))

  const text = await readFile(packageFile('examples/stacked.yaml'), 'utf8')
  const fields = `kubernetesVersion: ${from ?? version}${hardened ? '\n  security: { profile: hardened }' : ''}`
  await writeFile(
    file,
    text.replace(/name: stacked$/m, `name: ${name}`).replace(/kubernetesVersion: .*/, fields),
  )
  await remove()

  try {
    await runProcess([...quorate, 'up', file], { timeoutMs: 600_000, signal })
    if (from) {
      await runProcess([...quorate, 'upgrade', file, '--to', version], {
        timeoutMs: 600_000,
        signal,
      })
    }

    /** Runs `command` on each worker with the output of `source` for this path. */
    const onWorkers = (source: string, path: string, command: string): Promise<unknown> =>
      Promise.all(
        workers.map((worker) => {
          const args = [path, ...quorate, 'ssh', '--file', file, worker, command]
          return runProcess(['sh', '-c', `${source} | "$@"`, ...args], {
            timeoutMs: 300_000,
            signal,
          })
        }),
      )

    await onWorkers('tar -C "$0" -c .', images, startRegistry)
    // One test runs etcd on a worker, under the tag that kubeadm expects. During an upgrade,
    // workers get only the images that they need.
    const etcd = bundle.images.find(({ reference }) => reference.includes('/etcd:'))
    const ctr = 'ctr --namespace k8s.io images'

    await onWorkers(
      'cat "$0"',
      etcd?.archive ?? '',
      `${ctr} import --local - && ${ctr} tag --force ${etcd?.reference} ${etcdImage}`,
    )

    // The kubeconfig of this computer leads through a relay. Tests also need the nodes and pods, so
    // they run in the cluster's network.
    const { stdout } = await runProcess([...quorate, 'kubeconfig', file], {
      timeoutMs: 60_000,
      signal,
    })
    const kubeconfig = join(dir, 'kubeconfig')
    const [, address = '', port = '6443'] =
      /endpoint:\n\s+address: (\S+)(?:\n\s+port: (\d+))?/.exec(text) ?? []

    await writeFile(
      kubeconfig,
      stdout.replace(/server: .*/, `server: https://${address}:${port}`),
      { mode: 0o600 },
    )

    return { inside: ['nsenter', `--net=/run/netns/quorate-${name}`, '--'], kubeconfig, remove }
  } catch (error) {
    await remove()
    throw error
  }
}
