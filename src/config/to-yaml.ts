import { Document, isMap, isSeq } from 'yaml'
import { type Cluster, isEndpointNameOnly } from '../model/cluster.js'

/**
 * Writes a cluster as a file with all defaults and its version. Loading it returns the same
 * cluster. Paths in it are absolute.
 */
export const toYaml = (cluster: Cluster): string => {
  const {
    name,
    machines,
    network,
    hosted,
    extraArgs,
    controlPlane,
    versionByDefault: _,
    localFiles: __,
    heldVersions: ___,
    ...rest
  } = cluster

  const controlPlaneSpec = {
    ...controlPlane,
    ...(extraArgs ? { extraArgs } : {}),
    ...(hosted
      ? { hosted: { cluster: hosted.hostFile, replicas: hosted.replicas, service: hosted.service } }
      : {}),
  }

  const { plugin } = network
  const doc = new Document({
    apiVersion: 'quorate.dev/v1alpha1',
    kind: 'Cluster',
    metadata: { name },
    spec: {
      ...rest,
      ...(isEndpointNameOnly(cluster)
        ? { endpoint: { ...cluster.endpoint, address: undefined } }
        : {}),
      ...(hosted || extraArgs || controlPlane ? { controlPlane: controlPlaneSpec } : {}),
      network: {
        ...network,
        plugin: plugin.kind === 'manifest' ? { manifest: plugin.path } : plugin.kind,
      },
      machines: machines.map(({ etcdService: _, hostName, ...machine }) => ({
        ...machine,
        address: hostName ?? machine.address,
      })),
    },
  })

  const rows = doc.getIn(['spec', 'machines'], true)
  if (isSeq(rows)) {
    for (const row of rows.items.filter(isMap)) row.flow = true
  }

  return doc.toString({ lineWidth: 0, aliasDuplicateObjects: false } as never)
}
