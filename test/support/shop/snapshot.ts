import { expect, vi } from 'vitest'
import { stringify } from 'yaml'
import { sha256 } from '../../../src/base/sha256.js'
import { formatObjectName } from '../../../src/client/kubernetes-object.js'
import { diffLines } from '../../../src/steps/edits/compare.js'

/** The content of objects or files, by name. */
export type Snapshot = Map<string, string>

type Kubectl = (...args: string[]) => Promise<string>

/** Kubernetes changes these by itself. */
const volatile =
  /^(events|leases|endpoints|endpointslices|ipaddresses|pods|componentstatuses|certificatesigningrequests)(\.|$)/

const isDerived = ({ metadata: { ownerReferences = [], labels = {} } }): boolean =>
  ownerReferences.some(({ controller }) => controller) ||
  'kube-aggregator.kubernetes.io/automanaged' in labels

const renderDeclaredState = ({
  status: _,
  metadata: { resourceVersion: __, managedFields: ___, ...metadata },
  ...rest
}): string =>
  stringify({
    ...rest,
    metadata,
    ...(rest.kind === 'Secret' ? { data: sha256(JSON.stringify(rest.data ?? {})) } : {}),
  })

/** The lifetime of the token that guest/steps/record-kubeadm.sh creates. */
const tokenLifetimeMs = 1000

const listExpiringTokens = async (kubectl: Kubectl): Promise<string[]> => {
  const selector = '--field-selector=type=bootstrap.kubernetes.io/token'
  const { items } = JSON.parse(
    await kubectl('get', 'secrets', '--namespace=kube-system', selector, '-o', 'json'),
  )

  return items
    .filter(({ data }) => data.expiration !== undefined)
    .filter(({ data }) => Date.parse(atob(data.expiration)) <= Date.now() + tokenLifetimeMs)
    .map(formatObjectName)
}

/**
 * The objects of every kind that the cluster has, without their status. `kubectl` returns the
 * output of that command.
 */
export const snapshotObjects = async (kubectl: Kubectl): Promise<Snapshot> => {
  // The controller manager deletes expired tokens. After a restart, it first waits for its Lease.
  await vi.waitFor(async () => expect(await listExpiringTokens(kubectl)).toEqual([]), {
    timeout: 60_000,
    interval: 1000,
  })

  const kinds = (await kubectl('api-resources', '--verbs=list', '-o', 'name'))
    .split('\n')
    .filter((kind) => kind && !volatile.test(kind))
  const { items } = JSON.parse(await kubectl('get', kinds.join(), '--all-namespaces', '-o', 'json'))

  return new Map(
    items
      .filter((object) => !isDerived(object))
      .map((object) => [formatObjectName(object), renderDeclaredState(object)]),
  )
}

/** Describes each change that is not allowed, with its diff. */
export const listUnexpectedChanges = (
  isAllowed: (name: string) => boolean,
  before: Snapshot,
  after: Snapshot,
): string[] =>
  [...new Set([...before.keys(), ...after.keys()])].flatMap((name) => {
    const [from, to] = [before.get(name), after.get(name)]
    if (from === to || isAllowed(name)) return []
    if (from === undefined || to === undefined) {
      return [`${name} was ${from === undefined ? 'created' : 'deleted'}`]
    }

    return [`${name} has changed:\n${diffLines(from, to).slice(0, 30).join('\n')}`]
  })

/** What quorate records about its own objects, and what it stores for kubeadm. */
export const ownRecords =
  /^\w+ kube-(system|public)\/(quorate-written(-kubeadm)?|quorate-addons-built-in|kubeadm-config|kubelet-config|cluster-info)$/

/** What quorate and helm record about the add-ons of `addonFiles`. */
export const addonRecords =
  /^Secret (kube-system\/quorate-addons-(manifests|charts)|extras\/sh\.helm\.release\.v1\.till\.v\d+)$/

/** Whether an object is one that quorate declares for itself, and not one of the user. */
export const isQuorateObject = (name: string): boolean =>
  /^(Node|ClusterRole|ClusterRoleBinding) |^\w+ (kube|quorate)-system\//.test(name)
