// What Pacemaker manages on a host. Used by discovery and by the rules for running clusters.

import type { DiscoveredFile, DiscoveredHost } from '../../model/discovery.js'
import type { Reader } from '../analyzer.js'
import type { DiscoveredTopology } from '../live/topology.js'
import { openSite } from '../site.js'
import { cibReader, type Resource } from './cib.js'
import { type CorosyncMember, corosyncReader } from './corosync.js'

const readConfigs = <Config>(files: readonly DiscoveredFile[], reader: Reader<Config>): Config[] =>
  openSite({ hosts: [{ name: '', files: files.filter(reader.recognises) }], unexamined: [] })
    .read(reader)
    .map(({ config }) => config)

const listResources = ({ files }: DiscoveredHost): Resource[] =>
  readConfigs(files, cibReader).flatMap(({ resources }) => resources)

export const listPacemakerAddresses = (host: DiscoveredHost): string[] =>
  listResources(host).flatMap(({ address }) => address ?? [])

/** Whether this host's Pacemaker manages the control plane endpoint's virtual IP. */
export const pacemakerHasEndpoint = (
  { endpoint }: DiscoveredTopology,
  host: DiscoveredHost,
): boolean => listPacemakerAddresses(host).includes(endpoint?.address ?? '')

/**
 * Whether Pacemaker starts and stops this component. Its service is then disabled, and may run on
 * one host only.
 */
export const isManagedByPacemaker = (host: DiscoveredHost, component: string): boolean =>
  listResources(host).some(
    ({ tag }) => tag.attributes.type?.replace(/@.*|\.service$/, '') === component,
  )

/** The Corosync nodes that can hold the endpoint's virtual IP, according to this host. */
export const listPacemakerPeers = (
  discovery: DiscoveredTopology,
  host: DiscoveredHost,
): CorosyncMember[] =>
  pacemakerHasEndpoint(discovery, host)
    ? readConfigs(host.files, corosyncReader).flatMap(({ members }) => members)
    : []
