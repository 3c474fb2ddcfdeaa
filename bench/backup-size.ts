import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describeError } from '../src/base/describe-error.js'
import { measure } from './support/command.js'
import { collect, type Figure, notMeasured, report } from './support/figures.js'
import { script } from './support/on-machines.js'
import { withScratch } from './support/scratch.js'
import { readCountSetting, selectCases } from './support/settings.js'

// The commands that read or write all of etcd, with 200 and 2,000 MB in it. `backup create` runs in
// turns with `etcdctl snapshot save`.
const sizes = selectCases(['200', '2000']).map(Number)
const rounds = readCountSetting('QUORATE_BENCH_ROUNDS', 3)
/** etcd accepts requests of up to 1.5 MiB. */
const valueBytes = 1_400_000
const limitMs = 1_800_000
const name = 'backup-size'

const clusterText = `apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata: { name: ${name} }
spec:
  endpoint: { address: 10.99.0.10 }
  machines: [{ name: cp-1, address: 10.99.0.11, roles: [control-plane, etcd, balancer, worker] }]
`

const etcdctlEnv = `cd /etc/kubernetes/pki/etcd; export ETCDCTL_CACERT=ca.crt ETCDCTL_CERT=healthcheck-client.crt ETCDCTL_KEY=healthcheck-client.key
export ETCDCTL_ENDPOINTS=https://127.0.0.1:2379`

const timeSnapshot = `s=$(date +%s%3N); etcdctl snapshot save /var/lib/bench.db >&2; echo $(($(date +%s%3N) - s)); rm /var/lib/bench.db`

const { values, note } = collect()

/**
 * Returns the milliseconds of a command. After a failure, the benchmark continues, because filling
 * etcd again takes long.
 */
const measureCommand = async (
  size: number,
  label: string,
  args: readonly string[],
): Promise<number> => {
  const { ms, peakMiB } = await measure(args, limitMs).catch((error: unknown) => {
    notMeasured(describeError(error))
    return { ms: Number.NaN, peakMiB: Number.NaN }
  })
  note(`${label}: ${size} MB`, ms / 1000)
  note(`${label}: memory, ${size} MB`, peakMiB)

  return ms
}

await withScratch(name, ({ root, withCluster }) =>
  withCluster(clusterText, async (file) => {
    await measure(['up', file])

    const runOnMember = async (commands: string): Promise<string> =>
      (
        await measure(
          ['ssh', '--file', file, 'cp-1', `set -e; ${etcdctlEnv}\n${commands}`],
          limitMs,
        )
      ).out

    const [directory, passphrase] = [join(root, 'backups'), join(root, 'passphrase')]
    writeFileSync(passphrase, 'only for this benchmark\n')

    const create = (size: number, label: string, ...extraArgs: string[]): Promise<number> => {
      rmSync(directory, { recursive: true, force: true })
      return measureCommand(size, label, [
        'backup',
        'create',
        file,
        '--to',
        directory,
        ...extraArgs,
      ])
    }

    let keys = 0
    for (const size of sizes) {
      const first = keys + 1
      keys = Math.ceil((size * 1e6) / valueBytes)

      // Otherwise the first measurement would share the disk with these writes.
      await runOnMember(
        `${script('fill-etcd', { first, last: keys, bytes: valueBytes })}\nsync -f /var/lib/etcd`,
      )

      // The cost of a passphrase does not depend on the size.
      if (size === 200) {
        await create(size, 'backup create --passphrase-file', '--passphrase-file', passphrase)
      }
      for (let round = 0; round < (size === 200 ? rounds : Math.ceil(rounds / 3)); round++) {
        const etcdctlMs = Number.parseFloat(await runOnMember(timeSnapshot))
        note(`etcdctl snapshot save: ${size} MB`, etcdctlMs / 1000)
        note(
          `backup create / etcdctl: ${size} MB`,
          (await create(size, 'backup create')) / etcdctlMs,
        )
      }

      const backup = join(directory, readdirSync(directory)[0] ?? '')
      await measureCommand(size, 'backup verify', ['backup', 'verify', backup])
      await measureCommand(size, 'status', ['status', file])
      await measureCommand(size, 'check', ['check', file])
      await measureCommand(size, 'etcd defrag --always', ['etcd', 'defrag', '--always', file])
      await measureCommand(size, 'restore', ['restore', backup, '--yes', name])

      const countOutput = await runOnMember('etcdctl get --prefix /fill/ --count-only -w fields')
      if (!countOutput.includes(`"Count" : ${keys}\n`)) {
        throw new Error(`etcd does not have ${keys} keys after the restore: ${countOutput}`)
      }
    }
  }),
)

const toFigure = ([name, samples]: [string, number[]]): Figure => {
  if (name.includes('/')) return { name, values: samples, unit: '', goal: { at: 'most', value: 3 } }
  return name.includes('memory')
    ? { name, values: samples, unit: 'MiB', goal: { at: 'most', value: 300 } }
    : { name, values: samples, unit: 's' }
}

report('Commands with a large etcd: 1 machine', Object.entries(values).map(toFigure))
