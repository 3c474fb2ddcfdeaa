import { balancers, type Cluster } from '../../model/cluster.js'
import type { Timing } from '../../model/timing.js'
import { corosyncPort } from './names.js'
import { pacemakerTimes } from './times.js'

export interface Member {
  name: string
  address: string
  /** Default 1. */
  votes?: number
}

/**
 * The node ID is the low 16 bits of the address, so it does not depend on the other members.
 * Corosync rejects 0.
 */
export const getCorosyncNodeId = (address: string): number =>
  address
    .split('.')
    .slice(2)
    .reduce((id, byte) => id * 256 + Number(byte), 0)

export const corosyncClusterName = ({ name }: Pick<Cluster, 'name'>): string => `quorate-${name}`

const nodeBlock = ({ name, address, votes = 1 }: Member): string => `  node {
    name: ${name}
    nodeid: ${getCorosyncNodeId(address)}
    ring0_addr: ${address}
    quorum_votes: ${votes}
  }
`

/** corosync.conf, which is the same on all members. Their order does not matter. */
export const renderCorosync = (
  cluster: Cluster,
  timing: Timing,
  members: readonly Member[] = balancers(cluster),
): string => {
  const { tokenMs, consensusMs } = pacemakerTimes(timing)
  const sortedMembers = [...members].sort(
    (a, b) => getCorosyncNodeId(a.address) - getCorosyncNodeId(b.address),
  )
  return `# Written by quorate; changes here are overwritten.
totem {
  version: 2
  cluster_name: ${corosyncClusterName(cluster)}
  transport: knet
  ip_version: ipv4
  crypto_cipher: aes256
  crypto_hash: sha256
  token: ${tokenMs}
  # The times do not grow with the number of members.
  token_coefficient: 0
  consensus: ${consensusMs}
  interface {
    linknumber: 0
    mcastport: ${corosyncPort}
  }
}

system {
  # The highest ordinary priority. Containers and many control groups forbid real-time scheduling.
  sched_rr: no
  priority: -20
  move_to_root_cgroup: no
  # Containers may not enlarge the buffers of sockets.
  allow_knet_handle_fallback: yes
}

logging {
  to_stderr: no
  to_syslog: yes
}

quorum {
  provider: corosync_votequorum
}

nodelist {
${sortedMembers.map(nodeBlock).join('')}}
`
}
