import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ensureLabPackages } from '../../../src/bundle/lab-packages.js'
import { loadCluster } from '../../../src/config/load.js'
import { type Lab, openLab } from '../../../src/lab/lab.js'
import { buildNsenterPrefix } from '../../../src/lab/network.js'
import type { UpdateResult } from '../../../src/operate/commands/update/update.js'
import { pacemaker } from '../../../src/virtual-ip/pacemaker/manager.js'
import { labImage, labState } from '../../support/lab/lab-state.js'
import { type CommandExit, quorate } from '../../support/lab/quorate.js'

/**
 * Bare Debian machines with a package repository, which quorate reaches like existing hosts. cp-3
 * has Pacemaker already.
 */
const name = 't-pacemaker-hosts'
const { root, clean } = labState(name)
const cwd = mkdtempSync(join(tmpdir(), 'quorate-hosts-'))
const file = join(cwd, 'cluster.yaml')

const text = readFileSync('examples/pacemaker.yaml', 'utf8').replace(
  'name: pacemaker',
  `name: ${name}`,
)

const { cluster } = loadCluster(text, file)
if (!cluster) throw new Error('the file of this test does not load')
const hosts = cluster.machines.map((machine) => machine.name)
let lab: Lab

const repository = `set -e
mkdir /srv/packages && tar -xf /srv/packages.tar -C /srv/packages
echo 'deb [trusted=yes] file:/srv/packages ./' > /etc/apt/sources.list`

/** Without a rule for established connections, so that Corosync depends on the rules of quorate. */
const firewall = `nft 'add table inet filter; add chain inet filter input { type filter hook input priority 0; };
  add rule inet filter input iif != lo udp dport 5405 drop'`

const config = '/etc/corosync/corosync.conf'
const printCorosyncState = `find /etc/corosync -type f -exec sha256sum {} +; systemctl is-enabled corosync pacemaker; systemctl is-active corosync pacemaker`

const runOn = async (host: string, script: string): Promise<string> =>
  (await lab.fleet.machine(host).sh(`${script}\ntrue`, { timeoutMs: 300_000 })).stdout

const run = (args: readonly string[]): Promise<CommandExit> =>
  quorate(args, {
    state: join(cwd, 'state'),
    cwd,
    prefix: buildNsenterPrefix(lab.paths),
    limitMs: 600_000,
  }).ended

const ok = async (args: readonly string[]): Promise<CommandExit> => {
  const result = await run(args)
  expect(result.exit, `${args.join(' ')}\n${result.out}${result.err}`).toBe(0)
  return result
}

beforeAll(async () => {
  const [image, packages] = [
    await labImage(),
    await ensureLabPackages('bookworm', pacemaker.packages, { emit: () => undefined }),
  ]
  const empty = join(cwd, 'empty')

  mkdirSync(empty)
  lab = openLab(cluster, root)
  await lab.prepare()

  for (const host of hosts) {
    await lab.boot(host, { ...image, layer: empty, containerd: empty, digest: 'nothing' })
    await lab.fleet.machine(host).upload(packages, '/srv/packages.tar')
    await runOn(host, repository)
  }

  await runOn('cp-2', `set -e; ${firewall}`)
  await runOn(
    'cp-3',
    `set -e; apt-get update -qq; apt-get install -y -qq --no-install-recommends -o DPkg::Options::=--force-unsafe-io pacemaker`,
  )

  const login = {
    user: 'root',
    identityFile: lab.paths.identity,
    knownHostsFile: lab.paths.knownHosts,
  }

  writeFileSync(
    file,
    text.replace(
      '  machines:\n',
      `  addons: { networkPolicies: false }\n  ssh: ${JSON.stringify(login)}\n  machines:\n`,
    ),
  )
})

afterAll(async () => {
  await lab?.fleet.close()
  await clean()
  rmSync(cwd, { recursive: true, force: true })
})

describe('Pacemaker on existing hosts', () => {
  let before = ''

  it('is refused on a host where it has another purpose, and no host changes', async () => {
    await runOn(
      'cp-3',
      `cp -p ${config} /srv/default.conf; sed -i 's/cluster_name: debian/cluster_name: database/' ${config}`,
    )

    const state = await runOn('cp-3', printCorosyncState)
    const { exit, err } = await run(['apply', file])
    expect([exit === 0, err]).toEqual([false, expect.stringContaining('Q4640')])
    expect(await runOn('cp-3', printCorosyncState)).toBe(state)
    for (const host of hosts) {
      expect(await runOn(host, 'ls -d /var/lib/quorate/before /etc/quorate'), host).toBe('')
    }
    expect(await runOn('cp-1', 'command -v corosync')).toBe('')
  })

  it("is installed, and replaces the single-node cluster from Debian's package", async () => {
    await runOn('cp-3', `cp -p /srv/default.conf ${config}`)
    before = await runOn('cp-3', printCorosyncState)
    expect(before).toContain('enabled\nenabled\nactive\nactive\n')

    await ok(['apply', file])
    await ok(['check', file])
    expect(await runOn('cp-3', 'cibadmin --query --scope nodes')).not.toContain('node1')
    expect(
      await runOn(
        'cp-1',
        'journalctl -u corosync | grep node1; ls /var/log/corosync; systemctl is-active logd',
      ),
    ).toBe('inactive\n')
  })

  it('is updated on one balancer after another, with its libraries', async () => {
    const script = `packages='corosync libknet1 pacemaker'\n${readFileSync('test/support/hosts/newer-packages.sh', 'utf8')}`
    await Promise.all(hosts.map((host) => runOn(host, script)))

    const command = ['upgrade', '--only', 'balancers', file]
    const { updates, checks } = JSON.parse(
      (await ok([...command, '-o', 'json'])).out,
    ) as UpdateResult
    expect(updates.map((update) => update.machine).sort()).toEqual(hosts)
    expect(checks.filter((check) => check.verdict !== 'True')).toEqual([])
    for (const host of hosts) {
      expect(
        (await runOn(host, 'dpkg-query -W corosync libknet1 pacemaker')).match(/\+newer$/gm),
        host,
      ).toHaveLength(3)
    }
    expect((await ok(command)).out).toContain('nothing to do')
  })

  it('is removed with its key and CIB, and the user gets the previous one back', async () => {
    await ok(['leave', file, '--yes', name])
    const address = `ip -o address | grep -F ${cluster.endpoint.address}/`
    const findLeftovers = `ls -d /etc/corosync/authkey /usr/lib/ocf/resource.d/quorate; grep -rl quorate /var/lib/pacemaker; ${address}`
    for (const host of hosts) expect(await runOn(host, findLeftovers), host).toBe('')
    expect(await runOn('cp-3', printCorosyncState)).toBe(before)
    expect(
      await runOn(
        'cp-2',
        `ls -d /usr/sbin/corosync /usr/sbin/pacemakerd /etc/corosync; nft list ruleset | grep quorate`,
      ),
    ).toBe('')
  })
})
