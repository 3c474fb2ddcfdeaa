// The life of a cluster on an old, a new and a minimal host, each with every role.

import { generateX25519Identity, identityToRecipient } from 'age-encryption'
import { beforeAll, beforeEach, expect, it } from 'vitest'
import { loadClusterFile } from '../../../src/config/load.js'
import { renderFaultFiles } from '../../../src/drill/faults/inject/fault-files.js'
import { createScriptInjector } from '../../../src/drill/faults/inject/script-injector.js'
import { faultTable } from '../../../src/drill/faults/table.js'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { passQuickDrill } from '../drill/quick-drill.js'
import { machine } from '../lab/clusters.js'
import { openBareHosts } from './bare-hosts.js'
import { ensureHostRoots } from './host-kinds.js'

export const kinds = ['old', 'new', 'minimal']

const secretKey = await generateX25519Identity()
const backup = { folder: '/srv/backups', recipients: [await identityToRecipient(secretKey)] }

const prepareHost = `mkdir ${backup.folder}; cp -r /root/.ssh /home/ops; chown -R ops /home/ops`
const printVersions = `exec 2>&1; curl --version; nft --version; haproxy -v; keepalived --version
systemctl --version; timeout --version; /bin/date --version; sudo --version`

const installedByQuorate = 'tar gzip cmp curl nft haproxy sysctl age'
const undeclared = 'hostname id expr which logger'

/** The packages that stay on the minimal host have their own files in /etc. */
const withoutPackageFiles = (state: string): string =>
  state.replace(/^\w+ {2}\/etc\/(?!hosts$|.*(quorate|kube|cni|containerd)).*\n/gm, '')

/** Returns the hosts, and functions that define the tests of each part of the cluster's life. */
export const openLifeOnKinds = (name: string, roles: string[], spec: object) => {
  const machines = kinds.map((kind, i) => machine(kind, 21 + i, roles))
  const hosts = openBareHosts(name, machines)
  const { ok, run, sh } = hosts
  const file = hosts.file({ ...spec, backup, ssh: { ...hosts.ssh, user: 'ops' } })
  const apply = async () =>
    JSON.parse((await ok('apply', file, '--allow-untested-os', '-o', 'json')).out)
  let statesBefore = []
  let isUnfinished = false

  const readStates = async () => {
    const [oldState, newState, minimalState] = await hosts.readStates()
    const retries = kinds.map((kind) => sh(kind, 'cat /proc/sys/net/ipv4/tcp_retries2'))
    return [oldState, newState, withoutPackageFiles(minimalState), ...(await Promise.all(retries))]
  }

  const findOnMinimal = async (commands: string) => {
    const script = `for c in ${commands}; do ! command -v $c > /dev/null || printf '%s ' $c; done`
    return (await sh('minimal', script)).trim()
  }

  beforeAll(async () => {
    await hosts.boot(await ensureHostRoots())
    for (const kind of kinds) await sh(kind, prepareHost)
    statesBefore = await readStates()
  })

  beforeEach(() => {
    if (isUnfinished) throw new Error('not run, because apply has failed')
  })

  const testInstallation = () => {
    it('has hosts of three kinds', async () => {
      expect(await sh('old', printVersions)).toMatch(
        /^curl 7\.74\..*nftables v0\.9\..*Proxy version 2\.2\..*Keepalived v2\.1\..*systemd 247/s,
      )

      const newVersions = await sh('new', printVersions)
      const getVersion = (label) =>
        Number(new RegExp(`${label}(\\d+\\.\\d)`).exec(newVersions)?.[1])
      expect(newVersions).toMatch(/timeout \(uutils.*date \(uutils.*sudo-rs/s)
      expect(getVersion('HAProxy version ')).toBeGreaterThanOrEqual(3.2)
      expect(getVersion('Keepalived v')).toBeGreaterThanOrEqual(2.3)

      expect(await findOnMinimal(`${installedByQuorate} ${undeclared}`)).toBe('')
    })

    it('passes preflight, but not without a declared command', async () => {
      await sh('minimal', 'mv /usr/bin/xargs /root')
      const { exit, out, err } = await run('preflight', file, '--allow-untested-os')
      await sh('minimal', 'mv /root/xargs /usr/bin')

      expect(exit).not.toBe(0)
      expect(out + err).toContain(problemCodes['host-lacks-programs'])
      expect(out + err).toContain('apt-get install -y findutils')

      await ok('preflight', file, '--allow-untested-os')
    })

    it('names sudo-rs as the cause if it has no rule for the user', async () => {
      await sh('new', 'mv /etc/sudoers.d/ops /root')
      const { out, err } = await run('preflight', file, '--allow-untested-os')
      await sh('new', 'mv /root/ops /etc/sudoers.d')

      expect(out + err).toContain(problemCodes['sudo-refused'])
    })

    it('comes up, passes its checks, and has nothing to do the second time', async () => {
      isUnfinished = true
      await apply()
      isUnfinished = false

      await ok('check', file)

      expect((await apply()).changes).toEqual([])
      expect(await findOnMinimal(`${installedByQuorate} ${undeclared}`)).toBe(installedByQuorate)
    })
  }

  const testOperation = () => {
    it.each(kinds)('makes a scheduled backup on the %s host', async (kind) => {
      const listing = await sh(
        kind,
        `set -e
systemctl is-active quorate-backup.timer
systemctl start quorate-backup || { journalctl -u quorate-backup >&2; exit 1; }
echo ${secretKey} > /run/backup-key
age --decrypt --identity /run/backup-key ${backup.folder}/*.age | tar -tz`,
      )

      expect(listing).toMatch(/^backup\.json$.*^authorities\/ca\.key$.*^etcd\.db$/ms)
    })

    it('passes a quick drill', () => passQuickDrill(hosts, file, name))

    it.each(kinds)('reboots the %s host', async (kind) => {
      await sh(kind, 'touch /run/before-reboot')
      await hosts.withRestarts(ok('machine', 'reboot', kind, file))

      expect(await sh(kind, 'ls /run')).not.toContain('before-reboot')
    })

    it('still passes its checks', () => ok('check', file))
  }

  /** A drill chooses its victims itself, so this injects faults into each kind directly. */
  const testFaultScripts = (faults: string[], victims = kinds) =>
    it.each(faults)(`injects and reverts %s on ${victims.join(', ')}`, async (id) => {
      const { cluster } = await loadClusterFile(file)
      const { mechanism } = faultTable.find((fault) => fault.id === id)

      for (const victim of cluster.machines.filter((spec) => victims.includes(spec.name))) {
        const files = renderFaultFiles(id, mechanism, {
          cluster,
          machine: victim,
          victims: [victim],
          id,
        })
        const options = { id, title: id, undoAfterMs: 300_000 }
        const fault = createScriptInjector(hosts.lab.fleet.machine(victim.name), files, options)

        await fault.prepare()
        await fault.inject()
        const effect = await fault.awaitEffect(60_000)
        await fault.undo()

        for (const { proven, says } of [effect, await fault.awaitUndone(120_000)]) {
          expect(proven, `${victim.name}: ${says}`).toBe(true)
        }
      }
    })

  const testRemoval = () =>
    it('leaves the hosts as they were', async () => {
      await ok('leave', file, '--yes', name)

      expect(await readStates()).toEqual(statesBefore)
    })

  return { hosts, machines, file, testInstallation, testOperation, testFaultScripts, testRemoval }
}
