import { once } from 'node:events'
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net'
import { pipeline } from 'node:stream'
import { discardError, fallBackTo } from '../../base/trace.js'
import type { Fleet } from '../../machine/fleet.js'
import type { Cluster, MachineSpec } from '../../model/cluster.js'
import { withLogins } from '../../model/condition.js'
import type { ServerAddress } from './clients/protocol.js'

const dialTimeoutMs = 2000

/**
 * Local ports for clients that reach a cluster only through SSH, for example behind a bastion. They
 * carry the clients' own TLS.
 */
export interface Relay {
  /** Returns a local address that forwards to `address`. */
  to(address: ServerAddress): Promise<ServerAddress>
  /**
   * Stops using these machines as the gateway to the endpoint, because a fault is about to hit
   * them.
   */
  avoid(machines: readonly string[]): void
  close(): void
}

/**
 * Lists the machines through which the endpoint can be dialed, best first. Workers come first: most
 * faults spare them, and they reach the endpoint over the network, as other clients do.
 */
const listGateways = (cluster: Cluster): string[] => {
  const balancerPenalty = 2
  const getRank = ({ roles }: MachineSpec): number =>
    roles.filter((role) => role !== 'worker').length +
    (roles.includes('balancer') ? balancerPenalty : 0)

  return withLogins(cluster)
    .machines.filter(({ roles }) => roles.length > 0)
    .toSorted((a, b) => getRank(a) - getRank(b))
    .map(({ name }) => name)
}

/** Starts a relay. It dials a machine's address from that machine, and others from a gateway. */
export const startRelay = (cluster: Cluster, dialFrom: NonNullable<Fleet['dialFrom']>): Relay => {
  const gateways = listGateways(cluster)
  const servers: Server[] = []

  /** Each connection, and whether it starts on the gateway. */
  const connections = new Map<Socket, boolean>()
  let gateway = gateways[0] ?? ''

  return {
    to: async ({ host, port }) => {
      const targetMachine = withLogins(cluster).machines.find(
        ({ address, roles }) => address === host && roles.length > 0,
      )?.name

      const server = createServer({ noDelay: true }, (client) => {
        connections.set(client, targetMachine === undefined)
        client.on('error', fallBackTo(undefined)).once('close', () => connections.delete(client))

        dialFrom(targetMachine ?? gateway, host, port, { timeoutMs: dialTimeoutMs }).then(
          (upstream) => {
            if (client.destroyed) upstream.destroy()
            else pipeline(client, upstream, client, () => undefined)
          },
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
      const nextGateway = gateways.find((name) => !machines.includes(name))
      if (nextGateway === undefined || nextGateway === gateway) return

      gateway = nextGateway
      for (const [client, isFromGateway] of connections) if (isFromGateway) client.destroy()
    },
    close: () => {
      for (const server of servers) server.close()
      for (const client of connections.keys()) client.destroy()
    },
  }
}
