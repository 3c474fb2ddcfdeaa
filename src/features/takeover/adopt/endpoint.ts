// Derives the API endpoint of a kubeadm cluster for `quorate adopt`, and decides whether quorate
// takes over its load balancers or leaves them to the user.

import { isIP } from 'node:net'
import { listOtherBalancerUses } from '../../../doctor/keepalived/other-uses.js'
import { findEndpointInstance, findEndpointProxy } from '../../../doctor/live/balancers.js'
import { describeEndpointMismatch } from '../../../doctor/live/kubeadm-records.js'
import type { BalancerKind } from '../../../model/cluster.js'
import { findConfiguredProcess, hasAddress } from '../../../model/discovery.js'
import { pkiDir } from '../../../model/managed-file.js'
import { kubernetesServiceIp } from '../../../render/subnet.js'
import { compact, type Draft, type Host, listHostsWithRole } from './draft.js'
import type { Network } from './network.js'

export interface EndpointSettings {
  endpoint: { address?: string; name?: string; port?: number; extraNames?: string[] }
  balancer: BalancerKind
  virtualRouterId?: number
}

/** The SANs in the API server certificates that quorate would not write itself. */
const findExtraSans = (draft: Draft, { serviceSubnet, dnsDomain }: Network): string[] => {
  const controlPlaneHosts = listHostsWithRole(draft, 'control-plane')
  const { host, address } = draft.discovery.endpoint ?? {}
  const serviceNames = [
    'kubernetes',
    'kubernetes.default',
    'kubernetes.default.svc',
    `kubernetes.default.svc.${dnsDomain}`,
    kubernetesServiceIp(serviceSubnet),
  ]

  const defaultNames = [
    ...serviceNames,
    'localhost',
    '127.0.0.1',
    host,
    address,
    ...controlPlaneHosts.flatMap(({ machine }) => [machine.name, machine.address]),
  ]

  const names = controlPlaneHosts.flatMap(
    ({ live }) =>
      live.certificates.find(({ path }) => path === `${pkiDir}/apiserver.crt`)?.names ?? [],
  )

  return [...new Set(names.map((name) => name.toLowerCase()))]
    .filter((name) => !defaultNames.includes(name))
    .sort()
}

const keepBalancersHint = 'or leave the load balancers as they are: --keep-balancers'

/**
 * The kind of the load balancers if quorate can take them over. Undefined for others, such as
 * static pods, Pacemaker and appliances.
 */
const adoptBalancers = (
  draft: Draft,
  balancers: readonly Host[],
): Omit<EndpointSettings, 'endpoint'> | undefined => {
  const { discovery, obstacles } = draft
  const setups = balancers.map((host) => ({
    host,
    instance: findEndpointInstance(discovery, host),
    proxy: findEndpointProxy(discovery, host),
  }))

  const [first] = setups
  const allRunUnderSystemd = setups.every(
    ({ host, proxy }) =>
      proxy &&
      [proxy.program, 'keepalived' as const].every(
        (component) => findConfiguredProcess(host, component)?.unit,
      ),
  )
  if (
    !first?.proxy ||
    !allRunUnderSystemd ||
    balancers.some((host) => findConfiguredProcess(host, 'pacemaker'))
  ) {
    return undefined
  }

  const unreachable = discovery.unreached?.filter(({ roles }) => roles.includes('balancer')) ?? []
  for (const { name, address, reason } of unreachable) {
    obstacles.push({
      machine: name,
      what: `quorate cannot log in at ${address}: ${reason}`,
      next: `allow the same login there, ${keepBalancersHint}`,
    })
  }

  // Refuse if a load balancer may be undiscovered, because it would take the virtual IP too.
  const isAlone = setups.length === 1 && first.instance?.peers.length === 0
  if (isAlone || !balancers.some((host) => hasAddress(host, discovery.endpoint?.address ?? ''))) {
    obstacles.push({
      what: `further load balancers than ${balancers.map(({ name }) => name).join(', ')} may share the virtual IP`,
      next: `name each of them as a further USER@HOST, ${keepBalancersHint}`,
    })
  }

  for (const { host, proxy } of setups) {
    if (proxy?.program !== first.proxy.program) {
      obstacles.push({
        machine: host.name,
        what: `its proxy is ${proxy?.program}, and that of ${first.host.name} is ${first.proxy.program}`,
        next: `use the same on all, ${keepBalancersHint}`,
      })
    }
  }

  const { address = '', port = 0 } = discovery.endpoint ?? {}
  for (const host of balancers) {
    for (const otherUse of listOtherBalancerUses(host, { address, port })) {
      obstacles.push({
        machine: host.name,
        what: otherUse,
        next: `move that to other machines, ${keepBalancersHint}`,
      })
    }
  }

  const virtualRouterId = first.instance?.routerId
  return {
    balancer: `${first.proxy.program}-keepalived`,
    ...(virtualRouterId ? { virtualRouterId } : {}),
  }
}

/**
 * Derives the API endpoint and the balancer kind. With `keepsBalancers`, the user continues to
 * manage the load balancers.
 */
export const deriveEndpointSettings = (
  draft: Draft,
  network: Network,
  keepsBalancers: boolean,
): EndpointSettings => {
  const { host = '', address, port } = draft.discovery.endpoint ?? {}
  const endpoint = compact({
    address,
    name: isIP(host) ? undefined : host,
    port,
    extraNames: findExtraSans(draft, network),
  }) as EndpointSettings['endpoint']

  const disagreement = describeEndpointMismatch(draft.discovery)
  if (disagreement) draft.notes.push(`${disagreement} This file has the one in use.`)

  const addresses = new Set(draft.hosts.flatMap(({ live }) => live.resolved[host] ?? []))
  if (addresses.size > 1) {
    draft.notes.push(
      `${host} has several addresses, so it stays yours, and each node gets a proxy of its own to the API servers.`,
    )

    const { address: _, ...endpointByName } = endpoint
    return { endpoint: endpointByName, balancer: 'external' }
  }

  // The endpoint is a control plane's own API server. Nodes get local proxies, which need no
  // virtual IP.
  if (
    port === 6443 &&
    listHostsWithRole(draft, 'control-plane').some(({ machine }) => machine.address === address)
  ) {
    return { endpoint, balancer: 'node-local' }
  }

  const managedBalancers = keepsBalancers
    ? undefined
    : adoptBalancers(draft, listHostsWithRole(draft, 'balancer'))
  if (!managedBalancers) {
    draft.notes.push(
      `The load balancer at ${host} stays yours: quorate does not configure it, also when control planes change.`,
    )
  }

  if (!managedBalancers && endpoint.name) {
    draft.notes.push(
      `Nodes will use ${address}, instead of ${host}. If that address can change, remove endpoint.address.`,
    )
  }

  return { endpoint, ...(managedBalancers ?? { balancer: 'external' }) }
}
