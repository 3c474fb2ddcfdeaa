import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { unpackDebian } from '../../src/bundle/debian-packages.js'
import { timings } from '../../src/config/timing.js'
import { timingNames } from '../../src/model/cluster.js'
import { machineFiles } from '../../src/render/machine-files.js'
import { renderCib } from '../../src/virtual-ip/pacemaker/cib.js'
import { renderCorosync } from '../../src/virtual-ip/pacemaker/corosync.js'
import {
  corosyncConfigPath,
  corosyncKeyPath,
  proxyAttribute,
  quorumWatchScript,
} from '../../src/virtual-ip/pacemaker/names.js'
import { colocated, named } from '../render/support/clusters.js'
import { mayUnshare, runInSandbox } from '../support/real/inside.js'

const canRun = mayUnshare()
if (!canRun) console.warn('SKIPPED: checks with the real binaries need root on Linux')

const cluster = colocated({ balancer: 'haproxy-pacemaker' })
const machine = named(cluster, 'm-1')
const { address } = cluster.endpoint

const tools = [
  'bash',
  'dash',
  'coreutils',
  'sed',
  'grep',
  'iproute2',
  'mount',
  'systemd',
  'haproxy',
]

/** What the scripts of the packages and quorate's steps would have created. */
const installedFiles = {
  '/etc/passwd': 'root:x:0:0::/:/bin/sh\nhacluster:x:99:99::/:/bin/sh\n',
  '/etc/group': 'root:x:0:\nhaclient:x:99:\n',
  [corosyncKeyPath]: 'k'.repeat(256),
  '/proc/.keep': '',
  '/dev/.keep': '',
  '/run/lock/.keep': '',
  '/var/lib/corosync/.keep': '',
}

/** A node as the CIB describes it. */
interface Node {
  proxy?: 0 | 1
  holds?: true
}

const operations = (id: string, agent: string, key: number): string =>
  `<lrm_resource id="${id}" class="ocf" ${agent}><lrm_rsc_op id="${id}_last_0" operation="start" operation_key="${id}_start_0" interval="0"
    call-id="${key}" rc-code="0" op-status="0" transition-key="${key}:1:0:00000000-0000-0000-0000-000000000000"/></lrm_resource>`

const holderResources = `<lrm><lrm_resources>${operations('quorate-turn', 'provider="quorate" type="turn"', 1)}
  ${operations(`quorate-ip-${address}`, 'provider="heartbeat" type="IPaddr2"', 2)}</lrm_resources></lrm>`

const renderNodeState = ({ proxy, holds }: Node, i: number): string =>
  `<node_state id="${i + 1}" uname="m-${i + 1}" in_ccm="true" crmd="online" join="member" expected="member">
    <transient_attributes id="${i + 1}"><instance_attributes id="status-${i + 1}">
      ${proxy === undefined ? '' : `<nvpair id="proxy-${i + 1}" name="${proxyAttribute}" value="${proxy}"/>`}
    </instance_attributes></transient_attributes>${holds ? holderResources : ''}</node_state>`

const emptyCib = (nodes: readonly Node[], quorum: boolean): string =>
  `<cib validate-with="pacemaker-3.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="${Number(quorum)}"><configuration><crm_config/>
  <nodes>${nodes.map((_, i) => `<node id="${i + 1}" uname="m-${i + 1}"/>`).join('')}</nodes><resources/><constraints/></configuration>
  <status>${nodes.map(renderNodeState).join('')}</status></cib>`

describe.skipIf(!canRun).each(['bookworm', 'trixie'])(
  'Corosync and Pacemaker of Debian %s',
  (suite) => {
    let dir: string
    beforeAll(async () => {
      dir = await mkdtemp(join(tmpdir(), 'quorate-pacemaker-'))
      await unpackDebian(
        suite,
        ['corosync', 'pacemaker', 'pacemaker-cli-utils', ...tools],
        join(dir, 'root'),
        { onlyRelease: true },
      )
    })

    afterAll(() => rm(dir, { recursive: true, force: true }))

    const run = (
      script: string,
      extraFiles: Record<string, string> = {},
      timing = timings.fast,
    ) => {
      const rendered = machineFiles(cluster, machine, timing, { lab: false, iface: 'host0' }).map(
        (file) => [file.path, String(file.content)],
      )

      const files = {
        ...installedFiles,
        ...Object.fromEntries(rendered),
        '/ours.xml': renderCib(cluster, timing),
        ...extraFiles,
      }

      return runInSandbox(join(dir, 'root'), files, ['/bin/bash', '-ec', script], {
        address: machine.address,
        timeoutMs: 90_000,
      })
    }

    const load = 'CIB_file=/cib.xml cibadmin --modify --scope configuration --xml-file /ours.xml'

    it.each(timingNames)('accept the files of the timing %s', async (name) => {
      const script = `corosync -t; ${load}; crm_verify --xml-file /cib.xml; grep -c IPaddr2 /cib.xml`
      const { exit, output } = await run(script, { '/cib.xml': emptyCib([], true) }, timings[name])

      expect([exit, output]).toEqual([0, expect.not.stringMatching(/error|deprecated/i)])
    })

    it('reject a cipher that does not exist, which proves that the check works', async () => {
      expect(
        (await run(`sed -i s/aes256/aes257/ ${corosyncConfigPath}; corosync -t`)).exit,
      ).not.toBe(0)
    })

    it('have units that systemd accepts', async () => {
      const units =
        'corosync.service pacemaker.service quorate-proxy-watch.service quorate-quorum-watch.service'
      const { exit, output } = await run(`systemd-analyze verify --man=no ${units}`)

      expect([exit, output]).toEqual([0, expect.not.stringMatching(/quorate|cycle/)])
    })

    it.each<[string, Node[], boolean, string]>([
      [
        'start the address only where haproxy responds',
        [{}, { proxy: 0 }, { proxy: 1 }],
        true,
        'Started m-3',
      ],
      [
        'do not move it back',
        [{ proxy: 1 }, { proxy: 1 }, { proxy: 1, holds: true }],
        true,
        'Started m-3',
      ],
      [
        'move it away from an unresponsive haproxy',
        [{ proxy: 0, holds: true }, { proxy: 1 }, {}],
        true,
        'Started m-2',
      ],
      [
        'stop it without a quorum',
        [{ proxy: 1, holds: true }, { proxy: 1 }, { proxy: 1 }],
        false,
        'Stopped',
      ],
    ])('%s', async (_, nodes, quorum, expected) => {
      const { output } = await run(`${load}; crm_simulate --simulate --xml-file /cib.xml`, {
        '/cib.xml': emptyCib(nodes, quorum),
      })

      expect([...output.matchAll(/IPaddr2\):\s+(.*)/g)].at(-1)?.[1]?.trim(), output).toBe(expected)
    })

    describe('with the quorum watcher', () => {
      const singleMember = {
        [corosyncConfigPath]: renderCorosync(cluster, timings.fast, [machine]),
      }

      /** One real Corosync. This shell stands in for Pacemaker's controller. */
      const watch = async (steps: string, files: Record<string, string> = {}): Promise<string> => {
        const script = `mount -t tmpfs tmpfs /dev/shm; ip address add ${address}/32 dev host0
corosync -f > /dev/null 2>&1 & corosync=$!
until corosync-cmapctl -g totem.version > /dev/null 2>&1; do kill -0 $corosync; sleep 0.1; done
${quorumWatchScript} > /output 2>&1 & watcher=$!
until [ -s /run/quorate-ring ]; do sleep 0.1; done
${steps}
cat /output; ip -o address show to ${address} | grep -q . && echo held || echo gone`

        return (await run(script, files)).output
      }

      const takeTurn = 'echo $$ > /run/quorate-turn'
      const waitForWatcher = 'wait $watcher || :'

      it('keep the address beyond the lease while the token arrives', async () => {
        expect(await watch(`${takeTurn}; sleep 6`, singleMember)).toBe('held\n')
      })

      it('lose it without a majority', async () => {
        expect(await watch(`${takeTurn}; ${waitForWatcher}`)).toMatch(/not in a majority.*gone\n$/s)
      })

      it('lose it if Corosync hangs', async () => {
        expect(
          await watch(`${takeTurn}; kill -STOP $corosync; ${waitForWatcher}`, singleMember),
        ).toMatch(/no token.*gone\n$/s)
      })

      it("lose it if Pacemaker's controller has exited", async () => {
        expect(await watch(`bash -c '${takeTurn}'; ${waitForWatcher}`, singleMember)).toMatch(
          /controller.*gone\n$/s,
        )
      })

      it('leave the address of another process alone, and yield to a majority', async () => {
        const waitForYield =
          "until corosync-cmapctl -g runtime.config.totem.consensus | grep -q '= 6000$'; do sleep 0.1; done"
        expect(await watch(`${waitForYield}; sleep 1`)).toBe('held\n')
      })
    })
  },
)
