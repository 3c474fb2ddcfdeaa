// The packets that test the network. No packet may make its receiver send anything to a pod
// address, because that would take the default route, which can be public.

import { vxlanPort } from '../../features/pod-network/model.js'
import type { MachineSpec } from '../../model/cluster.js'
import { kubeletPort } from '../../model/node.js'

/** One direction between two hosts. */
export interface Path {
  from: MachineSpec
  to: MachineSpec
}

export interface Packet {
  kind: 'udp' | 'syn' | 'syn-ack'
  /** The port of the server. */
  port: number
  /** Default: the addresses of the two hosts. */
  source?: string
  destination?: string
  bytes?: number
  ttl?: number
  /** With a wrong checksum, so that the receiver never responds. */
  isDamaged?: boolean
}

/** A control differs from its test only in what is tested. One test that arrives is enough. */
export interface Probe extends Path {
  pairs: { test: Packet; control: Packet }[]
}

// Firewalls between nodes are most likely to allow these.
const toKubelet: Packet = { kind: 'syn', port: kubeletPort }
const toTunnel: Packet = { kind: 'udp', port: vxlanPort }
const nodePackets = [toKubelet, toTunnel]

const buildProbe = (path: Path, controls: Packet[], difference: Partial<Packet>): Probe => ({
  ...path,
  pairs: controls.map((control) => ({ control, test: { ...control, ...difference } })),
})

/** A host that forwards packets must not pass these on. */
const endAtReceiver = (packets: Packet[], forwards: boolean): Packet[] =>
  forwards ? packets.map((packet) => ({ ...packet, ttl: 1 })) : packets

export const buildTunnelProbe = (path: Path): Probe => buildProbe(path, [toKubelet], toTunnel)

export const buildSizeProbe = (path: Path, bytes: number): Probe =>
  buildProbe(path, nodePackets, { bytes })

/** An address is undefined if its node has no unused one. `forwards` is about the receiver. */
export const buildPodProbes = (
  path: Path,
  source: string | undefined,
  destination: string | undefined,
  forwards: boolean,
): Probe[] => {
  if (source && destination && !forwards) {
    return [buildProbe(path, nodePackets, { source, destination })]
  }

  const damaged = nodePackets.map((packet) => ({ ...packet, isDamaged: true }))
  const shortLived = endAtReceiver(nodePackets, forwards)

  return [
    ...(source ? [buildProbe(path, damaged, { source })] : []),
    ...(destination ? [buildProbe(path, shortLived, { destination })] : []),
  ]
}

/**
 * A request to an additional address of the receiver, and its response, which a stateful firewall
 * accepts as such. The address must be on the link of both hosts.
 */
export const buildAddressProbes = (
  { from, to }: Path,
  { address, port }: { address: string; port: number },
  forwards: boolean,
): Probe[] => {
  const request: Packet = { kind: 'syn', port }
  const response: Packet = { kind: 'syn-ack', port }

  return [
    buildProbe({ from, to }, endAtReceiver([request], forwards), { destination: address }),
    buildProbe({ from: to, to: from }, [response, request], { source: address }),
  ]
}
