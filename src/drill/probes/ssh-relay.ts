import { once } from 'node:events'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { pipeline } from 'node:stream'
import { discardError, fallBackTo } from '../../base/trace.js'
import type { Fleet } from '../../machine/fleet.js'
import type { Cluster, MachineSpec } from '../../model/cluster.js'
import { withLogins } from '../../model/condition.js'
import type { ServerAddress } from './clients/protocol.js'

const dialMs = 2000

/**
 * Local ports for clients that reach a cluster only through SSH, for example behind a bastion. They
 * carry the clients' own TLS.
 */
export interface Relay {
  /** Returns a local address that leads to this one. */
  to(address: ServerAddress): Promise<ServerAddress>
  /**
   * Connections to the endpoint no longer start on these machines, because a fault is about to meet
   * them.
   */
  avoid(machines: readonly string[]): void
  close(): void
}

/**
 * Workers come first: most faults spare them, and they reach the endpoint over the network, as
 * other clients do.
 */
const gatewaysOf = (cluster: Cluster): string[] => {
  const rank = ({ roles }: MachineSpec): number =>
    roles.filter((role) => role !== 'worker').length + (roles.includes('balancer') ? 2 : 0)

  return withLogins(cluster)
    .machines.filter(({ roles }) => roles.length > 0)
    .toSorted((a, b) => rank(a) - rank(b))
    .map(({ name }) => name)
}

export const startRelay = (cluster: Cluster, dialFrom: NonNullable<Fleet['dialFrom']>): Relay => {
  const gateways = gatewaysOf(cluster)
  const servers: Server[] = []

  /** Each connection, and whether it starts on the gateway. */
  const open = new Map<Socket, boolean>()
  let gateway = gateways[0] ?? ''
  return {
    to: async ({ host, port }) => {
      const own = withLogins(cluster).machines.find(
        ({ address, roles }) => address === host && roles.length > 0,
      )?.name

      const server = createServer({ noDelay: true }, (client) => {
        open.set(client, own === undefined)
        client.on('error', fallBackTo(undefined)).once('close', () => open.delete(client))
        dialFrom(own ?? gateway, host, port, { timeoutMs: dialMs }).then(
          (there) =>
            client.destroyed ? there.destroy() : pipeline(client, there, client, () => undefined),
          (error: unknown) => {
            discardError(error)
            client.destroy()
          },
        )
      })

      servers.push(server)
      await once(server.listen(0, '127.0.0.1'), 'listening')
      return { host: '127.0.0.1', port: (server.address() as AddressInfo).port }
    },
    avoid: (machines) => {
      const next = gateways.find((name) => !machines.includes(name))
      if (next === undefined || next === gateway) return
      gateway = next
      for (const [client, isFromGateway] of open) if (isFromGateway) client.destroy()
    },
    close: () => {
      for (const server of servers) server.close()
      for (const client of open.keys()) client.destroy()
    },
  }
}
