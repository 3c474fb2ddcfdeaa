import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { beforeAll, describe, expect, it } from 'vitest'
import { timings } from '../../src/config/timing.js'
import { buildRemoteCommand } from '../../src/machine/remote-command.js'
import { findSudoError } from '../../src/machine/ssh-errors.js'
import { type Cluster, timingNames } from '../../src/model/cluster.js'
import { codes } from '../../src/model/codes.js'
import { problemCodes } from '../../src/model/problem-codes.js'
import { guestFile } from '../../src/package.js'
import { openPki } from '../../src/pki/pki.js'
import { parseHostFacts } from '../../src/preflight/facts.js'
import { nftSets } from '../../src/preflight/rules/network.js'
import { haproxyConfigPath } from '../../src/render/haproxy.js'
import { machineFiles } from '../../src/render/machine-files.js'
import { nginxConfigPath } from '../../src/render/nginx.js'
import { keepalivedConfigPath } from '../../src/virtual-ip/keepalived/config.js'
import { describeApiResponses } from '../observe/support/api-responses.js'
import { colocated, fast, named, stacked } from '../render/support/clusters.js'
import { ensureSuiteRoot, renderSuiteCurl, suites } from '../support/real/debian-releases.js'
import { mayUnshare, runInSandbox } from '../support/real/inside.js'

const canRun = mayUnshare()
if (!canRun) console.warn('SKIPPED: checks with the real binaries need root on Linux')

/** What the scripts of the packages would have created. */
const installedFiles = {
  '/etc/passwd': ['root:x:0:0', 'www-data:x:33:33', 'haproxy:x:99:99', 'ops:x:1000:1000']
    .map((user) => `${user}::/:/bin/sh\n`)
    .join(''),
  '/etc/group': 'root:x:0:\nwww-data:x:33:\nhaproxy:x:99:\nops:x:1000:\n',
  '/etc/nginx/modules-enabled/stream.conf': 'load_module modules/ngx_stream_module.so;\n',
  '/usr/local/bin/awk': '#!/bin/sh\nexec mawk "$@"\n',
  '/proc/.keep': '',
  '/dev/.keep': '',
  '/run/lock/.keep': '',
}

describe.skipIf(!canRun).each(suites)('the binaries of Debian %s', (suite) => {
  let root: string
  beforeAll(async () => {
    root = await ensureSuiteRoot(suite)
  })

  describeApiResponses(() => renderSuiteCurl(root))

  const runOn = async (cluster: Cluster, name: string, script: string, timing = fast) => {
    const machine = named(cluster, name)
    const dir = await mkdtemp(join(tmpdir(), 'quorate-suites-'))
    const certificates = await (await openPki(dir))
      .filesFor(cluster, machine)
      .finally(() => rm(dir, { recursive: true }))
    const rendered = [
      ...machineFiles(cluster, machine, timing, { lab: false, isHost: true, iface: 'host0' }),
      ...certificates,
    ]

    const files = {
      ...installedFiles,
      ...Object.fromEntries(rendered.map(({ path, content }) => [path, String(content)])),
    }

    return runInSandbox(root, files, ['/bin/dash', '-ec', script], { address: machine.address })
  }

  const balancers = (balancer: Cluster['balancer']): [Cluster, string][] => [
    [stacked({ balancer }), 'lb-1'],
    [colocated({ balancer }), 'm-1'],
  ]

  const noWarnings = { exit: 0, output: '' }

  it.each(timingNames)(
    'haproxy and keepalived accept the files of the timing %s without warnings',
    async (timing) => {
      // From 3.1, haproxy asks for a setting for Lua that earlier versions reject. It concerns only
      // samples, which the script does not read.
      const expected =
        '/^Configuration file is valid$/d; /^.NOTICE/d; /tune.lua.bool-sample-conversion/d; /^Warnings were found/d'
      const haproxy = `haproxy -c -V -f ${haproxyConfigPath} 2>&1 | sed '${expected}'`
      for (const [cluster, name] of balancers('haproxy-keepalived')) {
        expect(
          await runOn(
            cluster,
            name,
            `${haproxy}; keepalived -t -f ${keepalivedConfigPath}`,
            timings[timing],
          ),
        ).toEqual(noWarnings)
      }
      expect(
        await runOn(stacked({ balancer: 'node-local' }), 'w-1', haproxy, timings[timing]),
      ).toEqual(noWarnings)
    },
  )

  it('nginx accepts its files without warnings', async () => {
    for (const [cluster, name] of balancers('nginx-keepalived')) {
      expect(
        await runOn(
          cluster,
          name,
          `ip address add 10.99.0.10/32 dev lo; nginx -q -t -c ${nginxConfigPath}`,
        ),
      ).toEqual(noWarnings)
    }
  })

  it('nft accepts the table of the API gate', async () => {
    const [, table = ''] =
      /<<"END";\n(.*?)\nEND/s.exec(guestFile('services/api-health-gate.pl')) ?? []
    const values = {
      $table: 'inet gate',
      '$_[0]': 'elements = { 6443 timeout 3s }',
      $api_address: '10.99.0.21',
      '\\@': '@',
    }

    const rules = Object.entries(values).reduce(
      (text, [name, value]) => text.replaceAll(name, value),
      table,
    )

    const { exit, output } = await runOn(
      stacked(),
      'cp-1',
      `echo '${rules}' | nft -f -; nft list ruleset`,
    )

    expect([exit, output]).toEqual([0, expect.stringContaining('@rejected_ports')])
  })

  const firewall =
    "nft 'table inet own { chain input { type filter hook input priority 0; policy drop; }; }'"
  const network =
    'set -a; . /etc/quorate/network; /usr/local/libexec/quorate/network; /usr/local/libexec/quorate/firewall check; nft -n list ruleset'

  it('nft accepts the masquerading of pods and the openings of a firewall', async () => {
    const { exit, output } = await runOn(
      stacked(),
      'w-1',
      `: > /etc/hosts; ${firewall}; ${network}`,
    )

    expect([exit, output]).toEqual([0, expect.stringContaining('masquerade')])
    expect(output).toMatch(/ip saddr (\{ )?10\.244\.0\.0\/16( \})? tcp dport .*9100/)
    expect(output).not.toMatch(/4789|5473/)
  })

  it("nft opens a firewall for the user's network plugin, between machines only", async () => {
    const cluster = stacked({ network: { ...stacked().network, plugin: { kind: 'none' } } })
    const { exit, output } = await runOn(cluster, 'w-1', `: > /etc/hosts; ${firewall}; ${network}`)
    expect(exit, output).toBe(0)

    for (const traffic of [
      /tcp dport .*\b179\b.*5473/,
      /udp dport .*4789.*8472/,
      /meta l4proto 4 /,
    ]) {
      expect(output.split('\n').filter((rule) => traffic.test(rule))).toEqual([
        expect.stringMatching(/ip saddr \{ 10\.99\.0\.11, /),
      ])
    }
  })

  it('preflight names the sets that crash the nft of kube-proxy', async () => {
    const sets =
      "nft 'table inet own { set bad { type ipv4_addr; }; set good { typeof ip saddr; }; map ports { type ipv4_addr : inet_service; }; }'"
    const lines = guestFile('preflight/facts.sh')
      .split('\n')
      .filter((line) => /nft (--version|-t list)/.test(line))
    const { output } = await runOn(stacked(), 'w-1', [sets, ...lines].join('\n'))
    const cluster = stacked()

    const problems = nftSets({
      cluster,
      machine: named(cluster, 'w-1'),
      facts: parseHostFacts(output, 0, 0),
    })

    expect(
      problems.map(({ data }) => data.sets),
      output,
    ).toEqual(suite === 'sid' ? ['own/bad, own/ports'] : [])
  })

  it('sudo with requiretty is named as the cause, and the hint helps', async () => {
    const files = {
      ...installedFiles,
      '/etc/hosts': '127.0.0.1 localhost\n',
      '/etc/sudoers':
        'Defaults requiretty, !fqdn\nops ALL=(ALL) NOPASSWD: ALL\n#includedir /etc/sudoers.d\n',
      '/etc/pam.d/other': ['auth', 'account', 'session']
        .map((part) => `${part} required pam_permit.so\n`)
        .join(''),
      '/etc/pam.d/sudo': '@include other\n',
      '/run/command': buildRemoteCommand(['id', '-un'], 'ops', 10_000).line,
    }

    const asOps =
      'chmod u+s /usr/bin/sudo; setpriv --reuid ops --regid ops --clear-groups sh /run/command'
    const login = { name: 'm', address: '10.99.0.21', user: 'ops', port: 22, isBehindProxy: false }
    const { output } = await runInSandbox(root, files, ['/bin/dash', '-c', asOps])

    expect(findSudoError(login, output)?.problem.code, output).toBe(
      problemCodes['sudo-needs-terminal'],
    )

    const hintCommand = codes.Q4401.remedy.replace(/^.*?: /, '').replace('{user}', 'ops')
    expect(
      (await runInSandbox(root, files, ['/bin/dash', '-c', `${hintCommand}; ${asOps}`])).output,
    ).toMatch(/^root$/m)
  })
})
