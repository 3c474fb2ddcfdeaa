import type { Node } from '../client/kubernetes-node.js'
import { isReady } from '../client/kubernetes-object.js'
import { type ObjectLister, readClusterObjects } from '../impact/read.js'
import type { ApiServerPool } from '../observe/api-server-pool.js'
import type { DrillEnvironment } from './environment.js'

const nodeDeadlineMs = 2000

/** The parts of a `DrillEnvironment` that only read Kubernetes objects. */
export const createClusterQueries = (
  servers: ApiServerPool,
): Pick<DrillEnvironment, 'isNodeReady' | 'readObjects'> => ({
  isNodeReady: async (name, signal) => {
    const node = await servers.request(
      (client, requestSignal) =>
        client.find<Node>(`/api/v1/nodes/${name}`, {
          deadlineMs: nodeDeadlineMs,
          signal: requestSignal,
        }),
      signal,
    )

    return node !== undefined && isReady(node)
  },
  readObjects: async (signal) => {
    const list: ObjectLister['list'] = (path, options) =>
      servers.request((client) => client.list(path, options), signal)

    return (await readClusterObjects({ list }, { signal })).objects
  },
})
