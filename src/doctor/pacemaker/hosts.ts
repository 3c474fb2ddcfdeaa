/**
 * What Pacemaker does on one host, for the search for machines and the rules about a live cluster.
 */

import type { DiscoveredFile, DiscoveredHost } from '../../model/survey.js'
import type { Known } from '../live/topology.js'
import type { Reader } from '../program.js'
import { openSite } from '../site.js'
import { cibReader, type Resource } from './cib.js'
import { corosyncReader, type Member } from './corosync.js'

const configsIn = <Config>(files: readonly DiscoveredFile[], reader: Reader<Config>): Config[] =>
  openSite({ hosts: [{ name: '', files: files.filter(reader.recognises) }], unexamined: [] })
    .read(reader)
    .map(({ config }) => config)

const resourcesOn = ({ files }: DiscoveredHost): Resource[] =>
  configsIn(files, cibReader).flatMap(({ resources }) => resources)

export const pacemakerAddressesOn = (host: DiscoveredHost): string[] =>
  resourcesOn(host).flatMap(({ address }) => address ?? [])

/** Whether the Pacemaker of this host moves the address of the endpoint. */
export const pacemakerHasEndpoint = ({ endpoint }: Known, host: DiscoveredHost): boolean =>
  pacemakerAddressesOn(host).includes(endpoint?.address ?? '')

/**
 * Whether Pacemaker starts and stops this program. Its service is then disabled, and may run on one
 * host only.
 */
export const pacemakerRuns = (host: DiscoveredHost, program: string): boolean =>
  resourcesOn(host).some(
    ({ tag }) => tag.attributes.type?.replace(/@.*|\.service$/, '') === program,
  )

/** The nodes that can hold the address of the endpoint, according to this host. */
export const pacemakerPeersOf = (discovery: Known, host: DiscoveredHost): Member[] =>
  pacemakerHasEndpoint(discovery, host)
    ? configsIn(host.files, corosyncReader).flatMap(({ members }) => members)
    : []
