import { describe, expect, it } from 'vitest'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { findKernel } from '../../support/vm/kernel.js'
import { singleHost } from '../../support/vm/single-host.js'

const kernel = findKernel()
const ipv6Address = 'fd00:10:99::21'
const spec = { network: { ipv6: {} }, kubeProxy: { config: { mode: 'ipvs' } } }

describe.skipIf(!kernel || kernel.kind === 'emulated')(
  'kube-proxy in IPVS mode, on a host with dual stack and a firewall',
  () => {
    const { run, sh } = singleHost(kernel, 'iptables', { ipv6Address })
    const card = `$(ip -o address show to 10.99.0.21 | cut -d ' ' -f 2)`

    it('is refused while the host lacks its IPv6 address', async () => {
      expect((await run(spec, 'preflight')).output).toContain(
        problemCodes['address-on-no-interface'],
      )
    })

    it('serves both families, and the host still accepts router advertisements', async () => {
      await sh(`set -e; ip address add ${ipv6Address}/64 dev ${card} nodad
for program in iptables ip6tables; do
  for match in '-i lo' '-m conntrack --ctstate ESTABLISHED,RELATED' '-p icmpv6' '-p tcp -m multiport --dports 22,2379,6443'; do
    $program -A INPUT $match -j ACCEPT
  done
  $program -P INPUT DROP; $program -P FORWARD DROP
done`)

      const { exit, output } = await run(spec, 'apply')
      expect([exit, output]).toEqual([
        0,
        expect.stringMatching(/(\d+) of \1 necessary checks pass/),
      ])
      expect(await sh('curl -s 127.0.0.1:10249/proxyMode')).toBe('ipvs')
      expect(await sh('cat /proc/net/ip_vs')).toMatch(/^TCP +\[fd00:0010:0096:/m)
      expect(await sh(`cat /proc/sys/net/ipv6/conf/${card}/accept_ra`)).toBe('2')
    })

    it('leaves no address, route or rule behind', async () => {
      expect(await sh('ip address')).toContain('kube-ipvs0')
      expect((await run(spec, 'leave', '--yes', 'single')).exit).toBe(0)
      expect(
        await sh('ip address; ip -6 route; iptables-save; ip6tables-save; nft list tables'),
      ).not.toMatch(/kube|KUBE-|quorate|:244:/)
      // The bridge of Docker on this host may need it.
      expect(await sh('sysctl -n net.ipv6.conf.all.forwarding')).toBe('1')
    })
  },
)
