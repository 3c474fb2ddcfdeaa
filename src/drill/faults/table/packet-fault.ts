import type { KernelVersion } from '../../../base/kernel.js'
import type { Cluster } from '../../../model/cluster.js'
import type { FaultContext, FaultSpec } from '../fault.js'
import { tableOf } from '../inject/names.js'

/** Packets to drop, as matches of nftables; `all` matches every packet. */
interface Dropped {
  incoming?: readonly string[]
  outgoing?: readonly string[]
  /** Packets that the machine sends to itself. */
  loopback?: readonly string[]
  /**
   * A name that the machine resolves for the proof, because it may send no such packet by itself.
   */
  lookup?: string
}

type Entry = Omit<
  FaultSpec,
  'category' | 'mechanism' | 'inForceWhen' | 'goneWhen' | 'holdMs' | 'settleMs' | 'expects'
> & {
  drop: (context: FaultContext) => Dropped
  holdMs?: number
  expects?: FaultSpec['expects']
}

/** From this version, nftables can drop outgoing packets at the network card. */
const withEgress: KernelVersion = [5, 16]

const dropsOutgoing = (drop: Entry['drop'], cluster: Cluster): boolean =>
  cluster.machines
    .slice(0, 1)
    .some((machine) => drop({ cluster, machine, victims: [machine], id: '' }).outgoing?.length)

/** Creates a fault that drops packets. */
export const packetFault = ({ drop, ...rest }: Entry): FaultSpec => ({
  category: 'network',
  mechanism: {
    kind: 'script',
    script: 'drop-packets',
    parameters: (context) => {
      const { incoming = [], outgoing = [], loopback = [], lookup = '' } = drop(context)
      const { id, machine } = context
      return {
        address: machine.address,
        // At another address, a router may forward the port of the file to another one.
        ssh_port: (machine.ssh?.address === undefined ? machine.ssh?.port : undefined) ?? '',
        table: tableOf(id),
        incoming: incoming.join('\n'),
        outgoing: outgoing.join('\n'),
        loopback: loopback.join('\n'),
        lookup,
      }
    },
  },
  inForceWhen: 'packets were dropped, counted by nft at the network card',
  goneWhen: 'no rule of the drill is left',
  expects: {},
  holdMs: 10_000,
  settleMs: 2000,
  tools: ['nft'],
  leastKernel: (cluster) => (dropsOutgoing(drop, cluster) ? withEgress : undefined),
  ...rest,
})
