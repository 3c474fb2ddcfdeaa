import { isIP } from 'node:net'
import { otherUsesOf } from '../../../doctor/keepalived/other-uses.js'
import { instanceOn, proxyOn } from '../../../doctor/live/balancers.js'
import { endpointDisagreement } from '../../../doctor/live/kubeadm-records.js'
import type { BalancerKind } from '../../../model/cluster.js'
import { pkiDir } from '../../../model/managed-file.js'
import { hasAddress, programOf } from '../../../model/survey.js'
import { kubernetesServiceIp } from '../../../render/subnet.js'
import { compact, type Draft, type Host, hostsWith } from './draft.js'
import type { Network } from './network.js'

export interface Entry {
  endpoint: { address?: string; name?: string; port?: number; extraNames?: string[] }
  balancer: BalancerKind
  virtualRouterId?: number
}

/** The names in the certificates of the API servers that quorate would not write itself. */
const extraNamesOf = (draft: Draft, { serviceSubnet, dnsDomain }: Network): string[] => {
  const planes = hostsWith(draft, 'control-plane')
  const { host, address } = draft.discovery.endpoint ?? {}
  const service = [
    'kubernetes',
    'kubernetes.default',
    'kubernetes.default.svc',
    `kubernetes.default.svc.${dnsDomain}`,
    kubernetesServiceIp(serviceSubnet),
  ]

  const usual = [
    ...service,
    'localhost',
    '127.0.0.1',
    host,
    address,
    ...planes.flatMap(({ machine }) => [machine.name, machine.address]),
  ]

  const names = planes.flatMap(
    ({ live }) =>
      live.certificates.find(({ path }) => path === `${pkiDir}/apiserver.crt`)?.names ?? [],
  )

  return [...new Set(names.map((name) => name.toLowerCase()))]
    .filter((name) => !usual.includes(name))
    .sort()
}

const keep = 'or leave the load balancers as they are: --keep-balancers'

/**
 * The kind of the load balancers if quorate can take their place. Undefined for others, such as
 * static pods, Pacemaker and appliances.
 */
const ownBalancers = (
  draft: Draft,
  balancers: readonly Host[],
): Omit<Entry, 'endpoint'> | undefined => {
  const { discovery, obstacles } = draft
  const found = balancers.map((host) => ({
    host,
    instance: instanceOn(discovery, host),
    proxy: proxyOn(discovery, host),
  }))

  const [first] = found
  const areServices = found.every(
    ({ host, proxy }) =>
      proxy && [proxy.program, 'keepalived' as const].every((one) => programOf(host, one)?.unit),
  )
  if (!first?.proxy || !areServices || balancers.some((host) => programOf(host, 'pacemaker'))) {
    return undefined
  }

  for (const { name, address, reason } of discovery.unreached?.filter(({ roles }) =>
    roles.includes('balancer'),
  ) ?? []) {
    obstacles.push({
      machine: name,
      what: `quorate cannot log in at ${address}: ${reason}`,
      next: `allow the same login there, ${keep}`,
    })
  }

  // A load balancer that quorate does not know would take the virtual IP too.
  const isAlone = found.length === 1 && first.instance?.peers.length === 0
  if (isAlone || !balancers.some((host) => hasAddress(host, discovery.endpoint?.address ?? ''))) {
    obstacles.push({
      what: `further load balancers than ${balancers.map(({ name }) => name).join(', ')} may share the virtual IP`,
      next: `name each of them as a further USER@HOST, ${keep}`,
    })
  }

  for (const { host, proxy } of found) {
    if (proxy?.program !== first.proxy.program) {
      obstacles.push({
        machine: host.name,
        what: `its proxy is ${proxy?.program}, and that of ${first.host.name} is ${first.proxy.program}`,
        next: `use the same on all, ${keep}`,
      })
    }
  }

  const { address = '', port = 0 } = discovery.endpoint ?? {}
  for (const host of balancers) {
    for (const what of otherUsesOf(host, { address, port })) {
      obstacles.push({ machine: host.name, what, next: `move that to other machines, ${keep}` })
    }
  }

  const virtualRouterId = first.instance?.routerId
  return {
    balancer: `${first.proxy.program}-keepalived`,
    ...(virtualRouterId ? { virtualRouterId } : {}),
  }
}

/** Where clients reach the API. With `keepsBalancers`, the load balancers stay the owner's. */
export const entryOf = (draft: Draft, network: Network, keepsBalancers: boolean): Entry => {
  const { host = '', address, port } = draft.discovery.endpoint ?? {}
  const endpoint = compact({
    address,
    name: isIP(host) ? undefined : host,
    port,
    extraNames: extraNamesOf(draft, network),
  }) as Entry['endpoint']

  const disagreement = endpointDisagreement(draft.discovery)
  if (disagreement) draft.notes.push(`${disagreement} This file has the one in use.`)

  const addresses = new Set(draft.hosts.flatMap(({ live }) => live.resolved[host] ?? []))
  if (addresses.size > 1) {
    draft.notes.push(
      `${host} has several addresses, so it stays yours, and each node gets a proxy of its own to the API servers.`,
    )

    const { address: _, ...named } = endpoint
    return { endpoint: named, balancer: 'external' }
  }

  // Nodes get their own proxies, which need no further address.
  if (
    port === 6443 &&
    hostsWith(draft, 'control-plane').some(({ machine }) => machine.address === address)
  ) {
    return { endpoint, balancer: 'node-local' }
  }

  const own = keepsBalancers ? undefined : ownBalancers(draft, hostsWith(draft, 'balancer'))
  if (!own) {
    draft.notes.push(
      `The load balancer at ${host} stays yours: quorate does not configure it, also when control planes change.`,
    )
  }

  if (!own && endpoint.name) {
    draft.notes.push(
      `Nodes will use ${address}, instead of ${host}. If that address can change, remove endpoint.address.`,
    )
  }

  return { endpoint, ...(own ?? { balancer: 'external' }) }
}
