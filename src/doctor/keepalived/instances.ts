import type { DiscoveredFile } from '../../model/discovery.js'
import { openSite } from '../site.js'
import { keepalivedReader, type ParsedKeepalivedConfig } from './reader.js'
import type { VrrpInstance } from './summary.js'

/** keepalived's configurations among the files of one host. */
export const readKeepalivedConfigs = (
  files: readonly DiscoveredFile[],
  host = '',
): ParsedKeepalivedConfig[] =>
  openSite({ hosts: [{ name: host, files: [...files] }], unexamined: [] })
    .read(keepalivedReader)
    .flatMap(({ config }) => config.slice(0, 1))

/**
 * The VRRP instances in the files of one host, as plain data without passwords. `host` decides
 * conditions such as `@lb-1`.
 */
export const readVrrpInstances = (files: readonly DiscoveredFile[], host = ''): VrrpInstance[] =>
  readKeepalivedConfigs(files, host)
    .flatMap(({ instances }) => instances)
    .map((instance) => ({
      name: instance.name,
      at: instance.at,
      addresses: instance.addresses,
      routerId: instance.routerId,
      version: instance.version,
      advertMs: instance.advertMs,
      priority: instance.priority,
      preempts: instance.preempts,
      interface: instance.interface,
      peers: instance.peers,
      checks: instance.checks.map(({ kind, intervalMs, timeoutMs, fall, rise, weight }) => ({
        kind,
        intervalMs,
        timeoutMs,
        fall,
        rise,
        weight,
      })),
    }))
