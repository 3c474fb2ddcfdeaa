import { expect, it } from 'vitest'
import {
  hostedClusterHasNoVxlan,
  mtuFitsIpv6,
  podNetworkFieldsNeedRouted,
} from '../../../src/features/pod-network/config.js'
import { getPodMtu } from '../../../src/features/pod-network/model.js'
import { renderCniConfig } from '../../../src/render/cni.js'
import { demo } from '../../support/demo.js'

const withNetwork = (network, fields = {}) => ({
  ...demo,
  ...fields,
  network: { ...demo.network, ...network },
})

it.each([
  [{}, undefined],
  [{ mtu: 1500, encapsulation: 'none' }, undefined],
  [{ mtu: 1450 }, 1450],
  [{ encapsulation: 'vxlan' }, 1450],
  [{ encapsulation: 'vxlan', mtu: 9001 }, 8951],
])('with %j, pods get the MTU %s', (network, mtu) => {
  const config = renderCniConfig(['10.244.1.0/24'], getPodMtu(withNetwork(network)))

  expect(JSON.parse(config).plugins[0].mtu).toBe(mtu)
})

it.each([
  [{ encapsulation: 'vxlan', mtu: 1280 }, {}, []],
  [{ encapsulation: 'vxlan', mtu: 1330, ipv6: {} }, {}, []],
  [{ encapsulation: 'vxlan', mtu: 1329, ipv6: {} }, {}, ['mtu']],
  [{ encapsulation: 'vxlan', mtu: 1450, plugin: { kind: 'none' } }, {}, ['encapsulation', 'mtu']],
  [{ encapsulation: 'vxlan' }, { hosted: {} }, ['encapsulation']],
  [{ mtu: 1450 }, { hosted: {} }, []],
])('in %j with %j, refuses %j', (network, fields, refused) => {
  const rules = [podNetworkFieldsNeedRouted, mtuFitsIpv6, hostedClusterHasNoVxlan]
  const findings = rules.flatMap((rule) => rule({ cluster: withNetwork(network, fields) }))

  expect(findings.map(({ path }) => path.at(-1))).toEqual(refused)
})
