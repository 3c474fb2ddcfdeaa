import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { getStateDir } from '../../../src/operate/state/state.js'
import { ensureCondaKubernetes } from '../../support/conda.js'
import { clusters, machine, started } from '../../support/lab/clusters.js'

// To try other versions, name at least two directories with their binaries, the oldest first,
// separated by colons. Neighbours differ by at most one minor version.
const directories = process.env.QUORATE_TEST_KUBERNETES?.split(':') ?? [
  await ensureCondaKubernetes('1.34.0'),
  await ensureCondaKubernetes('1.34.3'),
]

const versions = directories.map((directory) =>
  execFileSync(join(directory, 'kubeadm'), ['version', '-o', 'short'], { encoding: 'utf8' }).trim(),
)

const name = 't-unpinned'
const { state, ok, run, file, upTwice, killedAt, kubectl, ssh, down } = clusters(name)

describe('a cluster with binaries from directories', () => {
  const machines = [
    machine('cp-1', 21, ['control-plane', 'etcd', 'balancer']),
    machine('w-1', 31, ['worker']),
    machine('w-2', 32, ['worker']),
  ]

  const path = file(name, { kubernetesVersion: versions[0], machines })
  const recordPath = getStateDir(name, 'lab', state).cluster
  const readRecordedDigests = () => JSON.parse(readFileSync(recordPath, 'utf8')).kubernetesDigests

  const computeDigests = (...desired: string[]) => {
    const script =
      'sha256sum kube-apiserver kube-controller-manager kube-proxy kube-scheduler kubeadm kubectl kubelet | sha256sum'
    const hashBinaries = (cwd: string) =>
      `sha256:${execFileSync('sh', ['-c', script], { cwd, encoding: 'utf8' }).slice(0, 64)}`

    return Object.fromEntries(
      desired.map((version) => [version, hashBinaries(directories[versions.indexOf(version)])]),
    )
  }

  const readNodeFields = async (field: string) =>
    (await kubectl(path, 'get', 'nodes', '-o', `jsonpath={range .items[*]}{.${field}},{end}`)).out
      .split(',')
      .slice(0, -1)

  const expectRunning = async (version: string): Promise<void> => {
    expect(await readNodeFields('status.nodeInfo.kubeletVersion')).toEqual([
      version,
      version,
      version,
    ])
    expect(await readNodeFields('spec.unschedulable')).toEqual(['', '', ''])
    expect(
      JSON.parse((await kubectl(path, 'version', '-o', 'json')).out).serverVersion.gitVersion,
    ).toBe(version)
    // Kubelet 1.35 does not start with it.
    expect(await ssh(path, 'cp-1', 'cat /var/lib/kubelet/kubeadm-flags.env')).toMatch(
      /^(?!.*pod-infra).*--node-ip=/,
    )
  }

  it('comes up, and records the digest of its binaries', async () => {
    for (const [n, directory] of directories.entries()) {
      await ok(['bundle', 'build', versions[n], '--from', directory, '--source', 'modules'])
    }
    await upTwice(path)
    await expectRunning(versions[0])
    expect(readRecordedDigests()).toEqual(computeDigests(versions[0]))
  })

  it('refuses binaries with another digest than the recorded one', async () => {
    const text = readFileSync(recordPath, 'utf8')
    writeFileSync(
      recordPath,
      text.replace(readRecordedDigests()[versions[0]], `sha256:${'0'.repeat(64)}`),
    )

    const result = await run(['up', path])
    writeFileSync(recordPath, text)
    expect([result.exit, result.err]).toEqual([1, expect.stringContaining('Q2016')])
  })

  it('stops an upgrade at a worker on which new pods fail, and cordons it', async () => {
    const brokenWorker = { ...machines[1], kubelet: { config: { clusterDNS: ['127.0.0.9'] } } }
    file(name, {
      kubernetesVersion: versions[0],
      machines: [machines[0], brokenWorker, machines[2]],
    })

    const { exit, err } = await run(['upgrade', path, '--to', versions[1]])
    expect([exit, err]).toEqual([
      1,
      expect.stringMatching(/Q4338.*new\s+pod\s+does\s+not\s+reach/s),
    ])
    expect(await readNodeFields('status.nodeInfo.kubeletVersion')).toEqual([
      versions[1],
      versions[1],
      versions[0],
    ])
    expect(await readNodeFields('spec.unschedulable')).toEqual(['', 'true', ''])

    file(name, { kubernetesVersion: versions[1], machines })
  })

  it.each(versions.slice(1))(
    'upgrades to %s, also if it is killed between its machines',
    async (version) => {
      const upgrade = ['upgrade', path, '--to', version.slice(1)]
      await killedAt(upgrade, started('machines/install/w-2'))
      await ok(upgrade)
      await expectRunning(version)
      expect(readRecordedDigests()).toEqual(
        computeDigests(versions[versions.indexOf(version) - 1], version),
      )
    },
  )

  it('returns to the previous version', async () => {
    await ok(['upgrade', path, '--back'])
    await expectRunning(versions.at(-2))
    expect(readRecordedDigests()).toEqual(computeDigests(versions.at(-2)))
  })

  it('leaves nothing behind', () => down(name))
})
