import { mkdirSync, readdirSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, it, vi } from 'vitest'
import { faultsDir } from '../../../src/drill/faults/inject/names.js'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { findRunningTarget } from '../../../src/operate/access/find-target.js'
import { getLockPath } from '../../../src/operate/state/state.js'
import { takeLock } from '../../../src/run/lock.js'
import { createTestImage } from '../../image/support/images.js'
import { clusters, machine } from '../../support/lab/clusters.js'
import { type DryRunCases, dryRunCases } from '../../support/lab/dry-run-cases.js'
import {
  listUnexpectedChanges,
  type Snapshot,
  snapshotObjects,
} from '../../support/shop/snapshot.js'

const name = 't-dry-run'
const { state, cwd, file, run, ok, ssh, kubectl } = clusters(name)

const machines = [
  machine('cp-1', 21, ['control-plane', 'balancer']),
  ...[1, 2, 3].map((n) => machine(`e-${n}`, 50 + n, ['etcd'])),
  ...[1, 2].map((n) => machine(`w-${n}`, 30 + n, ['worker'])),
]

const path = file(name, { machines, security: { profile: 'hardened' } })
const options = { env: { QUORATE_FILE: path }, limitMs: 120_000 }
const leftoverFault = `${faultsDir}/left`

/** Includes the working directory. Leaves out the disks and logs of the running lab. */
const listLocalFiles = (directory: string): [string, string][] =>
  readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
    const entryPath = join(directory, entry.name)
    if (entry.name === 'machines' || entry.name.endsWith('.log')) return []
    if (entry.isDirectory()) return [[entryPath, ''], ...listLocalFiles(entryPath)]

    return entry.isFile() ? [[entryPath, `${statSync(entryPath).mtimeMs}\n`]] : []
  })

const describeMachine = async (host: string): Promise<[string, string]> => {
  const script = `find /etc /usr/local/bin /var/lib/quorate -type f -printf '%p %T@\\n' | sort
ls /var/lib/etcd ${faultsDir}
systemctl show --property=InvocationID etcd kubelet containerd haproxy keepalived
[ ! -S /run/containerd/containerd.sock ] || ctr -n k8s.io images ls -q`

  return [host, await ssh(path, host, script)]
}

const snapshotApi = (): Promise<Snapshot> =>
  snapshotObjects(async (...args) => (await kubectl(path, ...args)).out)

const snapshotFiles = async (hosts: readonly string[]): Promise<Snapshot> =>
  new Map([...(await Promise.all(hosts.map(describeMachine))), ...listLocalFiles(state)])

const listChanges = (before: Snapshot, after: Snapshot): string[] =>
  listUnexpectedChanges(() => false, before, after)

/** All dry runs come first, because even a refused command writes its journal and reverts faults. */
const expectCases = async (
  { accepted, refused }: DryRunCases,
  { off = '', hasApi = true } = {},
): Promise<void> => {
  const hosts = machines.map((host) => host.name).filter((host) => host !== off)
  await ssh(path, 'w-1', `mkdir -p ${leftoverFault}`)

  const objects = hasApi ? await snapshotApi() : undefined
  const exits = new Map<string, number>()
  const files = await snapshotFiles(hosts)

  for (const line of [...accepted, ...Object.keys(refused)]) {
    const { exit, out, err } = await run([...line.split(' '), '--dry-run'], options)
    exits.set(line, exit)

    if (line in refused) expect.soft(out + err, line).toContain(problemCodes[refused[line]])
    else expect.soft(exit, `${line}\n${out}${err}`).toBe(0)
  }

  expect.soft(listChanges(files, await snapshotFiles(hosts))).toEqual([])
  if (objects) expect.soft(listChanges(objects, await snapshotApi())).toEqual([])
  await ssh(path, 'w-1', `rmdir ${leftoverFault}`)

  for (const [line, problemName] of Object.entries(refused)) {
    const { exit, err } = await run(line.split(' '), options)
    expect.soft(err, line).toContain(problemCodes[problemName])
    expect.soft([exits.get(line), exit], line).not.toContain(0)
  }
}

beforeAll(async () => {
  vi.stubEnv('QUORATE_STATE', state)
  await ok(['up', path])

  for (const image of ['nightly', 'unused', 'new']) {
    const { archive } = createTestImage(cwd, { name: `localhost/${image}:1` })
    renameSync(archive, join(cwd, `${image}.tar`))
  }
  await ok(['image', 'load', 'nightly.tar', 'unused.tar'], options)
  await kubectl(
    path,
    'create',
    'cronjob',
    'nightly',
    '--image=localhost/nightly:1',
    '--schedule=0 3 29 2 *',
  )

  const backups = join(cwd, 'backups')
  await ok(['backup', 'create', '--to', backups], options)
  renameSync(join(backups, readdirSync(backups)[0]), join(cwd, 'saved.age'))

  writeFileSync(join(cwd, 'broken.tar'), 'no archive')
  mkdirSync(join(cwd, 'earlier-run'))
  writeFileSync(join(cwd, 'earlier-run/run.json'), '{}')
  await ssh(path, 'w-1', 'install -D /dev/null /var/lib/quorate/set-aside/old/file')
})

it('a dry run changes nothing, and is refused like the command, in a healthy cluster', async () => {
  await expectCases(dryRunCases.healthy)
})

it('while another command holds the lock', async () => {
  const lock = await takeLock(getLockPath(name, 'lab'), 'up', () => new Date())
  await expectCases(dryRunCases.locked).finally(lock.release)
})

it('while an etcd member is down', async () => {
  await ssh(path, 'e-3', 'systemctl stop etcd')
  await expectCases(dryRunCases.withoutMember)
})

it('while a worker is off', async () => {
  const { provider } = await findRunningTarget(path, () => {})
  await provider.power.powerOff('w-2')

  // Kubernetes taints the node at some point, so the objects cannot be compared.
  await expectCases(dryRunCases.withoutWorker, { off: 'w-2', hasApi: false })
})

it('after etcd has lost its quorum', async () => {
  for (const host of ['e-2', 'e-3']) {
    await ssh(path, host, 'systemctl stop etcd && rm -r /var/lib/etcd/member')
  }

  await expectCases(dryRunCases.withoutQuorum, { off: 'w-2', hasApi: false })
})
