import { execFileSync } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, it, vi } from 'vitest'
import { ensureBundle } from '../../../src/bundle/ensure.js'
import { defaults } from '../../../src/config/defaults.js'
import { labPaths } from '../../../src/lab/paths.js'
import { ensureCondaKubernetes } from '../../support/conda.js'
import { clusters, machine } from '../../support/lab/clusters.js'
import { createUserEtcd } from '../../support/lab/external-services.js'
import { waitOptions } from '../../support/lab/known-problems.js'

const name = 't-known-etcd'
const lab = clusters(name)

const { binaries } = await ensureBundle({
  kubernetesVersion: defaults.kubernetesVersion,
  source: 'auto',
  emit: () => undefined,
})

const addresses = ['10.99.0.15', '10.99.0.16', '10.99.0.17']
const { start, ...files } = await createUserEtcd(join(lab.cwd, 'etcd'), binaries.etcd, addresses)

const file = lab.file(name, {
  kubernetesVersion: 'v1.34.0',
  etcd: {
    external: { endpoints: addresses.map((address) => `https://${address}:2379`), ...files },
  },
  machines: [machine('cp-1', 21, ['control-plane', 'balancer', 'worker'])],
})

let memberPids: number[]

beforeAll(async () => {
  for (const version of ['1.34.0', '1.34.3']) {
    await lab.ok([
      'bundle',
      'build',
      `v${version}`,
      '--from',
      await ensureCondaKubernetes(version),
      '--source',
      'modules',
    ])
  }

  // This creates the network, in which the members can then start.
  expect((await lab.run(['up', file])).err).toContain('Q4024')

  memberPids = start(labPaths(lab.state, name).namespace)
  await lab.ok(['up', file])
})

it('restore refuses the backup of an upgrade, and etcdutl restores its snapshot', async () => {
  await lab.kubectl(file, 'create', 'configmap', 'before-the-upgrade')
  await lab.ok(['upgrade', file, '--to', '1.34.3', '--accept-loss'])

  const findStateFile = (pattern: RegExp) =>
    join(
      lab.state,
      readdirSync(lab.state, { recursive: true }).find((path) => pattern.test(path)),
    )

  const backup = findStateFile(/\.tar\.gz\.age$/)
  expect((await lab.run(['restore', backup, file, '--yes', name])).err).toContain('Q4105')

  const manualRestore =
    'age --decrypt -i "$1" "$2" | tar xz && "$3" snapshot restore etcd.db --data-dir data 2> log && grep -rl before-the-upgrade data'
  const output = execFileSync(
    'sh',
    ['-c', manualRestore, 'sh', findStateFile(/backup-key\.txt$/), backup, binaries.etcdutl],
    { cwd: lab.cwd, encoding: 'utf8' },
  )

  expect(output).toContain('member/snap/db')
})

it('a member that hangs makes requests hang, until it is stopped', async () => {
  const request =
    'kubectl --kubeconfig /etc/kubernetes/admin.conf --request-timeout 2s get --raw /api/v1/namespaces/default'

  const countFailures = async () =>
    Number(
      await lab.ssh(
        file,
        'cp-1',
        `for n in $(seq 9); do ${request} >/dev/null 2>&1 || echo; done | wc -l`,
      ),
    )

  expect(await countFailures()).toBe(0)

  process.kill(memberPids[0], 'SIGSTOP')
  // The first requests can also fail because the others elect a leader.
  await countFailures()

  const whileHanging = await countFailures()
  process.kill(memberPids[0], 'SIGKILL')
  expect(whileHanging).toBeGreaterThan(0)

  await vi.waitFor(async () => expect(await countFailures()).toBe(0), waitOptions)
})
