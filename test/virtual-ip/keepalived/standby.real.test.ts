import { expect, it } from 'vitest'
import { timings } from '../../../src/config/timing.js'
import { libexec } from '../../../src/model/managed-file.js'
import { buildBalancerScript, parseBalancer } from '../../../src/observe/balancer-facts.js'
import { guestFile } from '../../../src/package.js'
import {
  keepalivedConfigPath,
  renderKeepalived,
} from '../../../src/virtual-ip/keepalived/config.js'
import { proxyHealthCheck } from '../../../src/virtual-ip/proxy-check.js'
import { named, stacked } from '../../render/support/clusters.js'
import { findRealBinaries } from '../../support/real/binaries.js'
import { hasBinaryInRoot, mayUnshare, runInSandbox } from '../../support/real/inside.js'

const { root } = await findRealBinaries()
const canRun = mayUnshare() && hasBinaryInRoot(root, '/usr/sbin/keepalived')
if (!canRun) console.warn('SKIPPED: keepalived needs root on Linux and the bundle')

const factsScript = buildBalancerScript(stacked(), 'lb-2')
const haproxy = 'haproxy -D -p /run/haproxy.pid -f /etc/haproxy/haproxy.cfg'

/**
 * Prints the facts of a standby that works, with another virtual IP, without its proxy, with it
 * again, and with a frozen keepalived.
 */
const scenario = `
${haproxy}
keepalived --dont-fork --dont-respawn -p /run/parent.pid -r /run/vrrp.pid -f ${keepalivedConfigPath} > /dev/null 2>&1 &
sleep 2.5; sh /facts
sed -i 's/10\\.99\\.0\\.10/10.99.0.9/' ${keepalivedConfigPath}; kill -HUP $(cat /run/parent.pid); sleep 3; sh /facts
kill -9 $(cat /run/haproxy.pid); sleep 9; sh /facts
${haproxy}; echo 1 > /run/keepalived-check; sleep 5; sh /facts
kill -STOP $(cat /run/vrrp.pid); sleep 1; echo 1 > /run/keepalived-check; sleep 4; sh /facts
`

it.skipIf(!canRun)(
  'the state of keepalived shows whether a standby works',
  async () => {
    const config = renderKeepalived(
      stacked(),
      named(stacked(), 'lb-2'),
      timings['wide-area'],
      'host0',
    )

    const files = {
      '/facts': factsScript,
      // There is no systemd in the namespace.
      '/usr/bin/systemctl': '#!/bin/sh\necho active\n',
      '/etc/haproxy/haproxy.cfg':
        'defaults\n mode http\n timeout client 5s\nfrontend alive\n bind 127.0.0.1:8404\n monitor-uri /ready\n',
      [keepalivedConfigPath]: config,
      [proxyHealthCheck]: guestFile('services/proxy-health-check.sh'),
      [`${libexec}/vrrp-state`]: guestFile('virtual-ip/keepalived/vrrp-state.sh'),
    }

    const { output } = await runInSandbox(root, files, ['sh', '-c', scenario], {
      address: '10.99.0.12',
      timeoutMs: 55_000,
    })
    const observations = output
      .split(/^(?=unit )/m)
      .map((text) => parseBalancer(stacked(), 'lb-2', text, []).facts)

    expect(observations.map((observation) => observation.standby)).toEqual([
      'ready',
      'ready',
      'keepalived is in the state FAULT',
      'ready',
      expect.stringMatching(/^keepalived hangs since \d+ s$/),
    ])
  },
  60_000,
)
