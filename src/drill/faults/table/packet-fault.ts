import type { Cluster } from '../../../model/cluster.js'
import type { FaultContext, FaultSpec } from '../fault.js'
import { getFaultTableName } from '../inject/names.js'

/** Packets to drop, as nftables matches; `all` matches every packet. */
interface DropRules {
  incoming?: readonly string[]
  outgoing?: readonly string[]
  /** Packets that the machine sends to itself. */
  loopback?: readonly string[]
  /**
   * A DNS name that the machine looks up to trigger the rules, because it might not send a matching
   * packet otherwise.
   */
  lookup?: string
}

type PacketFaultDefinition = Omit<
  FaultSpec,
  'category' | 'mechanism' | 'activeWhen' | 'revertedWhen' | 'holdMs' | 'settleMs' | 'expects'
> & {
  drop: (context: FaultContext) => DropRules
  holdMs?: number
  expects?: FaultSpec['expects']
}

/** From this version, nftables can drop outgoing packets at the network card. */
const minEgressKernel = '5.16'

const dropsOutgoing = (drop: PacketFaultDefinition['drop'], cluster: Cluster): boolean => {
  const [machine] = cluster.machines
  if (!machine) return false

  const { outgoing = [] } = drop({ cluster, machine, victims: [machine], id: '' })
  return outgoing.length > 0
}

/** Creates a fault that drops packets. */
export const definePacketFault = ({ drop, ...rest }: PacketFaultDefinition): FaultSpec => ({
  category: 'network',
  mechanism: {
    kind: 'script',
    script: 'drop-packets',
    parameters: (context) => {
      const { incoming = [], outgoing = [], loopback = [], lookup = '' } = drop(context)
      const { id, machine } = context

      // The script exempts SSH. If SSH uses a separate address, a router may forward the configured
      // port to a different one, so that port is not passed on.
      const sshPort = machine.ssh?.address === undefined ? machine.ssh?.port : undefined

      return {
        address: machine.address,
        ssh_port: sshPort ?? '',
        table: getFaultTableName(id),
        incoming: incoming.join('\n'),
        outgoing: outgoing.join('\n'),
        loopback: loopback.join('\n'),
        lookup,
      }
    },
  },
  activeWhen: 'packets were dropped, counted by nft at the network card',
  revertedWhen: 'no rule of the drill is left',
  expects: {},
  holdMs: 10_000,
  settleMs: 2000,
  tools: ['nft'],
  minKernel: (cluster) => (dropsOutgoing(drop, cluster) ? minEgressKernel : undefined),
  ...rest,
})
