import { nodes } from '../model/cluster.js'
import type { MachineFacts } from '../model/observed.js'
import { apiSocket } from '../render/api-socket.js'
import { nodeLocalPort, proxyPlace } from '../render/endpoint.js'
import { interimProxyUnit, renderInterimProxy } from '../render/haproxy.js'
import type { StepContext } from './context.js'
import type { PreviousFile } from './edits/previous-files.js'

const configPath = '/run/haproxy/interim.cfg'

/**
 * haproxy has one listening socket: on the virtual IP, or on loopback for its node. While a cluster
 * changes between the two, a balancer that is also a node has clients at both. A second haproxy
 * then serves the node, until `retireBalancer` stops it. Otherwise, kube-proxy would keep outdated
 * rules there, and a worker's kubelet would lose the API.
 */
export const startInterimProxy = async (ctx: StepContext, machine: string): Promise<void> => {
  if (!nodes(ctx.cluster).some(({ name }) => name === machine)) return

  const target = ctx.fleet.machine(machine)
  await target.write([{ path: configPath, content: renderInterimProxy(ctx.cluster, ctx.timing) }])

  const properties = ['Type=notify', 'Restart=on-failure', `PartOf=${apiSocket}`]
    .map((one) => `-p ${one}`)
    .join(' ')
  const start = `systemd-run --quiet --collect --unit=${interimProxyUnit} ${properties} /usr/sbin/haproxy -Ws -f ${configPath}`

  // After an interrupted run or a reboot, one of the two may already listen.
  await target.sh(`ss -Hltn src 127.0.0.1:${nodeLocalPort} | grep -q . || ${start}`, {
    timeoutMs: 60_000,
  })
}

/** Frees the port on loopback, which the listening socket may need next. */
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
    (candidate) => candidate.name === machine && proxyPlace(cluster, candidate) === 'loopback',
  )

export const hadProxyOnLoopback = (previous: readonly PreviousFile[]): boolean =>
  previous.some(
    ({ unit, live }) =>
      unit === apiSocket && live?.includes(`ListenStream=127.0.0.1:${nodeLocalPort}\n`),
  )
