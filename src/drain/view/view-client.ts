// Lets the code of a drain read from the shared view as it would from an API server.

import { isInPass } from '../../base/pass.js'
import type { CallOptions } from '../../client/http-message.js'
import type { KubernetesList, KubernetesObject, ListOptions } from '../../client/kubernetes.js'
import type { Pod } from '../../client/kubernetes-pod.js'
import { type ApiAccess, type NodeClient, queryApiServer } from '../access.js'
import { omitFinished } from '../pod-lookup.js'
import type { ClusterView } from './cluster-view.js'
import {
  type Collection,
  locate,
  nodes,
  pods,
  trimObject,
  unfinishedPodsSelector,
} from './collections.js'
import { getVersion, type Mirror } from './mirror.js'

/** While other drains run, the next change of a pod comes within this time. */
const nextChangeMs = 300

/** Up to this many pods, a list is faster than the wait for that change. */
const maxListedPods = 100

/** Undefined if only the API server can apply the selector. */
const findSelection = (
  collection: Collection,
  fieldSelector: string | undefined,
): ((mirror: Mirror) => KubernetesObject[]) | undefined => {
  if (fieldSelector === collection.fieldSelector) return ({ items }) => items
  if (collection !== pods) return undefined
  if (fieldSelector === unfinishedPodsSelector) return ({ items }) => omitFinished(items)

  const [, node] = /^spec\.nodeName=([^,]*)$/.exec(fieldSelector ?? '') ?? []
  return node === undefined ? undefined : (mirror) => mirror.select('node', node)
}

/** Passes every request to the API server, and lets the view expect the objects that it finds. */
class LiveClient implements NodeClient {
  constructor(
    protected readonly client: NodeClient,
    protected readonly view: ClusterView,
  ) {}

  readonly get: NodeClient['get'] = (...args) => this.client.get(...args)
  readonly patch: NodeClient['patch'] = (...args) => this.client.patch(...args)
  readonly delete: NodeClient['delete'] = (...args) => this.client.delete(...args)
  readonly raw: NodeClient['raw'] = (...args) => this.client.raw(...args)
  readonly watch: NodeClient['watch'] = (...args) => this.client.watch(...args)
  readonly getObjectPath: NodeClient['getObjectPath'] = (...args) =>
    this.client.getObjectPath(...args)

  get endpoint(): string {
    return this.client.endpoint
  }

  async find<T>(path: string, options?: CallOptions): Promise<T | undefined> {
    const object = await this.client.find<T>(path, options)
    this.#expect(path, object ? [object] : [])
    return object
  }

  async list<T>(path: string, options?: ListOptions): Promise<KubernetesList<T>> {
    const list = await this.client.list<T>(path, options)
    this.#expect(path, list.items)
    return list
  }

  #expect(path: string, objects: readonly unknown[]): void {
    const { collection } = locate(path) ?? {}
    if (!collection || collection.fieldSelector) return

    for (const object of objects) this.view.expect(collection, object as KubernetesObject)
  }
}

/**
 * Answers `find` and `list` from the view if that holds the objects. Its answers may make a drain
 * wait. What allows a drain to continue is read through `live`, or after `catchUpWithNode`.
 */
export class ViewClient extends LiveClient {
  readonly live: NodeClient = new LiveClient(this.client, this.view)

  override async find<T>(path: string, options?: CallOptions): Promise<T | undefined> {
    const { collection, namespace, name } = locate(path) ?? {}
    if (!collection || !name || collection.fieldSelector) return super.find(path, options)

    const mirror = await this.view.read(this.client, collection)
    return mirror.find(namespace, name) as T | undefined
  }

  override async list<T>(path: string, options: ListOptions = {}): Promise<KubernetesList<T>> {
    const { collection, namespace } = locate(path) ?? {}
    const { fieldSelector, ...otherOptions } = options
    const isPlain = Object.keys(otherOptions).length === 0 && namespace === undefined

    const select = collection && isPlain && findSelection(collection, fieldSelector)
    if (!select) return super.list(path, options)

    return { items: select(await this.view.read(this.client, collection)) as T[], metadata: {} }
  }

  /** Includes the finished pods. */
  async listApplicationPods(application: string): Promise<Pod[]> {
    const mirror = await this.view.read(this.client, pods)
    return mirror.select('application', application)
  }

  /** Whether the namespaces have so few pods that it costs little to list them. */
  async areSmall(namespaces: Iterable<string>): Promise<boolean> {
    const mirror = await this.view.read(this.client, pods)
    const counts = [...new Set(namespaces)].map((name) => mirror.count('namespace', name))

    return counts.reduce((sum, count) => sum + count, 0) <= maxListedPods
  }

  /**
   * Like `listApplicationPods`, but as current as a list from the API server. A watch reports
   * changes in order, so any change after a consistent read proves that. Undefined if there is none.
   */
  async proveApplicationPods(applications: Iterable<string>): Promise<Pod[] | undefined> {
    const mirror = await this.view.read(this.client, pods)
    const version = getVersion(await this.client.list(pods.path, { limit: 1, metadataOnly: true }))

    const isProven = await mirror.waitUntil(() => mirror.version >= version, nextChangeMs)
    if (!isProven) return undefined

    return [...new Set(applications)].flatMap((name) => mirror.select('application', name))
  }

  /** Reads a node and its pods from the API server, and returns when the view agrees. */
  async catchUpWithNode(node: string): Promise<void> {
    const options = { fieldSelector: `spec.nodeName=${node}`, metadataOnly: true }
    const [list] = await Promise.all([
      this.live.list(pods.path, options),
      this.live.find(`${nodes.path}/${node}`),
    ])

    const uids = new Set(list.items.map(({ metadata }) => metadata.uid))
    const isDeleted = (pod: Pod): boolean =>
      !uids.has(pod.metadata.uid) && getVersion(pod) <= getVersion(list)
    const hasSeenDeletions = (mirror: Mirror): boolean =>
      !mirror.select('node', node).some(isDeleted)

    await this.view.read(this.client, pods, hasSeenDeletions)
  }
}

/** A pass has its own snapshot, and so does not use the view. */
export const findView = (access: ApiAccess): ClusterView | undefined =>
  isInPass() ? undefined : access.view

/** Like `queryApiServer`, with a `ViewClient` if the command has a view. */
export const queryView = <T>(
  access: ApiAccess,
  query: (client: NodeClient) => Promise<T>,
  onTimeout?: (lastError: unknown) => T,
): Promise<T> => {
  const view = findView(access)
  const wrap = (client: NodeClient): NodeClient => (view ? new ViewClient(client, view) : client)

  return queryApiServer(access, (client) => query(wrap(client)), onTimeout)
}

/**
 * Lists a collection without the fields that a view drops, also if the client has no view. They are
 * half the size of a pod.
 */
export const listTrimmed = async <T>(
  client: NodeClient,
  path: string,
  options: ListOptions = {},
): Promise<T[]> => {
  const collection = client instanceof ViewClient ? undefined : locate(path)?.collection
  if (!collection) return (await client.list<T>(path, options)).items

  const transform = (object: KubernetesObject): KubernetesObject => trimObject(collection, object)
  return (await client.list<T>(path, { ...options, transform })).items
}

/** A client that reads from the API server itself. */
export const getLiveClient = (client: NodeClient): NodeClient =>
  client instanceof ViewClient ? client.live : client

/** Afterwards, the client has the node and its pods as they were at the call, or newer. */
export const catchUpWithNode = async (client: NodeClient, node: string): Promise<void> => {
  if (client instanceof ViewClient) await client.catchUpWithNode(node)
}

/**
 * For one attempt of a wait. If `look` has a result from the view, it runs again once the view has
 * caught up with the node. So a wait sends hardly a request until it ends.
 */
export const lookAndConfirm = async <T>(
  client: NodeClient,
  node: string,
  look: () => Promise<T | undefined>,
): Promise<T | undefined> => {
  const result = await look()
  if (result === undefined || !(client instanceof ViewClient)) return result

  await client.catchUpWithNode(node)
  return look()
}
