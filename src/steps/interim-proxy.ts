// A temporary second haproxy, for a cluster that switches between a virtual IP and node-local
// proxies. haproxy has one listening socket, on the virtual IP or on loopback, but during the
// switch a load balancer that is also a node has clients on both.

import { nodes } from '../model/cluster.js'
import type { MachineFacts } from '../model/observed.js'
import { apiSocket } from '../render/api-socket.js'
import { getProxyBinding, nodeLocalPort } from '../render/endpoint.js'
import { interimProxyUnit, renderInterimProxy } from '../render/haproxy.js'
import type { StepContext } from './context.js'
import type { PreviousFile } from './edits/previous-files.js'

const configPath = '/run/haproxy/interim.cfg'

/**
 * Starts the temporary haproxy, which serves the local node until `retireBalancer` stops it.
 * Without it, kube-proxy would keep outdated rules there, and a worker's kubelet would lose the
 * API.
 */
export const startInterimProxy = async (ctx: StepContext, machine: string): Promise<void> => {
  if (!nodes(ctx.cluster).some(({ name }) => name === machine)) return

  const target = ctx.fleet.machine(machine)
  await target.write([{ path: configPath, content: renderInterimProxy(ctx.cluster, ctx.timing) }])

  const properties = ['Type=notify', 'Restart=on-failure', `PartOf=${apiSocket}`]
    .map((property) => `-p ${property}`)
    .join(' ')
  const startCommand = `systemd-run --quiet --collect --unit=${interimProxyUnit} ${properties} /usr/sbin/haproxy -Ws -f ${configPath}`

  // After an interrupted run or a reboot, one of the two proxies may already listen.
  await target.sh(`ss -Hltn src 127.0.0.1:${nodeLocalPort} | grep -q . || ${startCommand}`, {
    timeoutMs: 60_000,
  })
}

/** Stops the temporary haproxy to free the loopback port, which the main one may need next. */
export const stopInterimProxy = async (
  ctx: StepContext,
  { machine, units }: MachineFacts,
): Promise<void> => {
  if (units[interimProxyUnit] === 'active') {
    await ctx.fleet.machine(machine).sh(`systemctl stop ${interimProxyUnit}`, { timeoutMs: 60_000 })
  }
}

export const hasProxyOnLoopback = ({ cluster }: StepContext, machine: string): boolean =>
  cluster.machines.some(
    (candidate) => candidate.name === machine && getProxyBinding(cluster, candidate) === 'loopback',
  )

export const hadProxyOnLoopback = (previousFiles: readonly PreviousFile[]): boolean =>
  previousFiles.some(
    ({ unit, live }) =>
      unit === apiSocket && live?.includes(`ListenStream=127.0.0.1:${nodeLocalPort}\n`),
  )
