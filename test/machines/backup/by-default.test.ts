import { existsSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { generateX25519Identity, identityToRecipient } from 'age-encryption'
import { beforeAll, expect, it } from 'vitest'
import { defaults } from '../../../src/config/defaults.js'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { openBareHosts } from '../../support/hosts/bare-hosts.js'
import { clusters, machine } from '../../support/lab/clusters.js'

/** A cluster on three hosts, whose file says nothing about backups. Each test needs the one before. */
const name = 't-backups'

const machines = [1, 2, 3].map((n) =>
  machine(`cp-${n}`, 20 + n, ['control-plane', 'etcd', 'worker', 'balancer']),
)

const hosts = openBareHosts(name, machines)
const { ok, run, sh, kubectl, prefix, ssh } = hosts
const file = hosts.file({})

const colleague = clusters()
const okAsColleague = (...args: string[]) => colleague.ok(args, { prefix })

const listBackups = async (): Promise<{ name: string; place: string }[]> =>
  JSON.parse((await ok('backup', 'list', name, '-o', 'json')).out)

const backUpOn = (host: string): Promise<string> =>
  sh(host, 'systemctl start quorate-backup || { journalctl -u quorate-backup >&2; exit 1; }')

beforeAll(() => hosts.boot())

it('is backed up by each control plane, with or without age', async () => {
  await ok('apply', file)
  expect(await sh('cp-1', 'systemctl is-active quorate-backup.timer')).toBe('active\n')
  await backUpOn('cp-1')

  await kubectl('create', 'secret', 'generic', 'shop', '--from-literal=password=open')
  // The timer may have been faster.
  await sh('cp-2', `rm -rf /usr/bin/age ${defaults.backupFolder}`)
  await backUpOn('cp-2')

  const backups = await listBackups()
  for (const host of ['cp-1', 'cp-2']) {
    const backup = backups.find(({ place }) => place === `${host}:${defaults.backupFolder}`)
    const { out } = await ok('backup', 'verify', backup?.name ?? '', '-o', 'json')
    expect(JSON.parse(out).files).toHaveProperty(['encryption-keys.json'])
  }

  expect(await sh('cp-1', `ls -A ${defaults.backupFolder}`)).toMatch(/^(\S+)\n\1\.scheduled\n$/)
  expect((await run('check', name, '-o', 'wide')).out).toMatch(/backup\/recent +True .*newest/)
})

it('has a manual backup that the key of the owner opens too', async () => {
  const secret = await generateX25519Identity()
  const keyFile = join(colleague.cwd, 'safe.txt')
  writeFileSync(keyFile, secret)

  const backup = { recipients: [await identityToRecipient(secret)] }
  await ok('backup', 'create', hosts.file({ backup }, 'with-key'), '--to', colleague.cwd)

  const [manual] = readdirSync(colleague.cwd).filter((entry) => entry.endsWith('.age'))
  const clusterKey = join(hosts.operator.state, 'backup-keys', `hosts-${name}.txt`)
  for (const key of [keyFile, clusterKey]) {
    await okAsColleague('backup', 'verify', manual, '--key', key)
  }
})

it('is restored by its name from another computer, while the API is down', async () => {
  await kubectl('delete', 'secret', 'shop')
  const stop = 'systemctl stop kubelet; kill -KILL $(pidof etcd kube-apiserver)'
  await Promise.all(machines.map((host) => sh(host.name, stop)))

  expect((await colleague.run(['restore', name], { prefix })).err).toContain(
    problemCodes['backup-not-found'],
  )

  const access = ['--identity', ssh.identityFile, '--known-hosts', ssh.knownHostsFile]
  await okAsColleague('adopt', `root@${machines[2].address}`, ...access)
  await okAsColleague('restore', name, '--yes', name)

  const getSecret = ['get', 'secret', 'shop', '-o', 'jsonpath={.data.password}']
  expect(atob((await okAsColleague('kubectl', '--file', name, '--', ...getSecret)).out)).toBe(
    'open',
  )
})

it('has its backups listed while a control plane does not respond', async () => {
  // Open sessions continue.
  await sh('cp-1', 'systemctl stop ssh')
  const { out, err } = await run('backup', 'list', name)
  await sh('cp-1', 'systemctl start ssh')

  expect(out).toContain('cp-2:')
  expect(err).toContain('cannot look for backups in cp-1:')
})

it('takes its scheduled backups with it when it leaves, but not their key', async () => {
  await sh('cp-2', `rm ${defaults.backupFolder}/*.scheduled`)
  await okAsColleague('leave', name, '--yes', name)

  expect(await sh('cp-1', 'ls /var/backups')).not.toContain('quorate')
  expect(await sh('cp-2', `ls ${defaults.backupFolder}`)).toMatch(/\.age\n$/)
  expect(existsSync(join(colleague.state, 'backup-keys', `hosts-${name}.txt`))).toBe(true)
})
