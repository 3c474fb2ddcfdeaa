/** Asks the API and etcd with the credentials of the hosts that were read. */

import { isIP } from 'node:net'
import { describeError } from '../base/reason.js'
import { EtcdClient } from '../client/etcd.js'
import { hostAndPort, serverIn } from '../client/kubeconfig.js'
import type { Dial } from '../client/transport.js'
import { addressesOf, apiServerOn, isLoopback } from '../doctor/live/topology.js'
import type { Machine } from '../machine/machine.js'
import { type Discovery, hasAddress, processOf, programOf, textOf } from '../model/survey.js'
import { observeEtcd } from '../observe/etcd-facts.js'
import { kubeconfigsOn, readApiLogin, readEtcdLogin } from './credentials.js'
import { discoverApi } from './survey-api.js'
import type { Live } from './survey-host.js'

export interface Reach {
  hosts: Live[]
  machineOf: (host: Live) => Machine
  dial: Dial
  signal?: AbortSignal | undefined
}

/** Each costs a deadline if the API is down. */
const mostLogins = 3

/** `rank` is that of the kubeconfig that has worked (`kubeconfigsOn`). */
export type AskedApi = Pick<Discovery, 'api' | 'unexamined'> & { rank: number }

/**
 * Uses the kubeconfig with the most rights, and an API server itself rather than the endpoint,
 * which may be what is broken.
 */
export const queryApi = async ({ hosts, machineOf, dial, signal }: Reach): Promise<AskedApi> => {
  const logins = hosts
    .flatMap((host) => kubeconfigsOn(host).map((kubeconfig) => ({ ...kubeconfig, host })))
    .sort((a, b) => a.rank - b.rank)
  const running = hosts.flatMap(
    (host) => (processOf(host, 'kube-apiserver') && apiServerOn(host)) || [],
  )
  const failures: unknown[] = []

  for (const { host, path, rank } of logins.slice(0, mostLogins)) {
    const named = serverIn(textOf(host, path))
    const ofFile = named
      ? addressesOf({ hosts }, named.host, host)
          .filter((address) => !isLoopback(address))
          .map((address) => ({ address, port: named.port }))
      : []

    for (const { address, port } of [...running, ...ofFile]) {
      try {
        const login = await readApiLogin(machineOf(host), path)
        // Every API server has this name in its certificate, because pods use it.
        return {
          ...(await discoverApi(
            `https://${address}:${port}`,
            { host: address, port, serverName: 'kubernetes', dial, ...login },
            signal,
          )),
          rank,
        }
      } catch (error) {
        signal?.throwIfAborted()
        failures.push(error)
      }
    }
  }

  const reason =
    failures.length > 0 ? describeError(failures[0]) : 'no host has a kubeconfig that leads to it'
  return { unexamined: [{ what: 'the API', reason }], rank: Number.POSITIVE_INFINITY }
}

const membersThrough = async (
  host: Live,
  { hosts, machineOf, dial, signal }: Reach,
): Promise<NonNullable<Discovery['etcd']>> => {
  const tls = await readEtcdLogin(machineOf(host), host)
  const clients: EtcdClient[] = []

  const memberAt = (url: string | undefined): { machine: string; client: EtcdClient }[] => {
    const named = hostAndPort(url, 2379)
    if (!named) return []

    const [address = named.host] = isLoopback(named.host)
      ? [host.live.address]
      : addressesOf({ hosts }, named.host, host)
    const name = isIP(named.host) || isLoopback(named.host) ? {} : { serverName: named.host }

    const client = new EtcdClient({
      host: address,
      port: named.port,
      dial,
      ...(tls && !url?.startsWith('http:') ? { tls, ...name } : {}),
    })

    clients.push(client)
    return [
      {
        machine: hosts.find((candidate) => hasAddress(candidate, address))?.name ?? address,
        client,
      },
    ]
  }

  const asked = { deadlineMs: 5000, ...(signal ? { signal } : {}) }
  try {
    const first = await observeEtcd(
      (programOf(host, 'kube-apiserver')?.flags['etcd-servers'] ?? '').split(',').flatMap(memberAt),
      asked,
    )
    const members = first.find((one) => one.members)?.members
    if (!members) throw new Error(first[0]?.error ?? 'the API server has no --etcd-servers')

    const outer = (urls: string[]): string | undefined =>
      urls.find((url) => !isLoopback(hostAndPort(url)?.host ?? '')) ?? urls[0]

    return await observeEtcd(
      members.flatMap(({ clientUrls }) => memberAt(outer(clientUrls))),
      asked,
    )
  } finally {
    for (const client of clients) client.close()
  }
}

/** The members of the etcd that the API servers use. */
export const queryEtcd = async (reach: Reach): Promise<Pick<Discovery, 'etcd' | 'unexamined'>> => {
  const failures: unknown[] = []
  for (const host of reach.hosts
    .filter((candidate) => programOf(candidate, 'kube-apiserver'))
    .slice(0, mostLogins)) {
    try {
      return { etcd: await membersThrough(host, reach), unexamined: [] }
    } catch (error) {
      reach.signal?.throwIfAborted()
      failures.push(error)
    }
  }

  const reason =
    failures.length > 0
      ? describeError(failures[0])
      : 'no host has an API server, whose credentials quorate uses'

  return { unexamined: [{ what: 'the members of etcd', reason }] }
}
