import { spawnSync } from 'node:child_process'
import { describe, expect, it } from 'vitest'
import { guestScript } from '../../../src/machine/guest-script.js'

const inNewNetwork = (script: string) =>
  spawnSync('unshare', ['--net', 'sh', '-e'], { input: script, encoding: 'utf8' })

const step = (command: string): string =>
  `(set +e\n${guestScript('steps/old-proxy-rules.sh', { verb: command, patience: 0 })}\n)`

const previousRules = `iptables-nft-restore <<END
*nat
:KUBE-SERVICES - [0:0]
:KUBE-SVC-ABC234 - [0:0]
:KUBE-KUBELET-CANARY - [0:0]
:PLUGIN - [0:0]
-A OUTPUT -m comment --comment "kubernetes service portals" -j KUBE-SERVICES
-A POSTROUTING -j PLUGIN
-A KUBE-SERVICES -d 10.96.0.1/32 -j KUBE-SVC-ABC234
-A KUBE-SVC-ABC234 -j RETURN
COMMIT
END
`

const newRules = `nft -f - <<END
add table ip kube-proxy
add chain ip kube-proxy service
add map ip kube-proxy service-ips { type ipv4_addr : verdict; }
add element ip kube-proxy service-ips { 10.96.0.1 : goto service }
END
`

describe.runIf(inNewNetwork(previousRules + newRules).status === 0)(
  'the rules of a previous mode of kube-proxy',
  () => {
    it('are removed, and those of the kubelet and the network plugin stay', () => {
      const { stdout, stderr } = inNewNetwork(
        [
          previousRules,
          newRules,
          step('find'),
          step('remove'),
          step('find'),
          'iptables-nft -t nat -S | grep -v ^-P',
        ].join('\n'),
      )

      expect(stdout.trim().split('\n'), stderr).toEqual([
        'iptables-nft',
        '-N KUBE-KUBELET-CANARY',
        '-N PLUGIN',
        '-A POSTROUTING -j PLUGIN',
      ])
    })

    it('stay until kube-proxy serves with nftables', () => {
      const { stdout, stderr } = inNewNetwork(
        [previousRules, `${step('remove')} || ${step('find')}`].join('\n'),
      )

      expect({ stdout, stderr }).toEqual({
        stdout: 'iptables-nft\n',
        stderr: 'kube-proxy has not started with nftables on this node\n',
      })
    })
  },
)
