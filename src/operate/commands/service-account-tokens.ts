// Finds the service account tokens that an old signing key has signed. A key rotation must keep
// accepting that key while such tokens are in use.

import { createHash, createPublicKey } from 'node:crypto'
import type { Secret } from '../../client/kubernetes-config.js'
import { type Pod, podName } from '../../client/kubernetes-pod.js'
import { guestScript } from '../../machine/guest-script.js'
import type { Machine } from '../../machine/machine.js'
import { nodes } from '../../model/cluster.js'
import { problemError } from '../../model/problem.js'
import type { Session } from '../access/session.js'

/** Tokens that a key signed and that are still in use. */
export interface TokensInUse {
  /**
   * Pods, as namespace/name. Their tokens are replaced within an hour, unless the pod requests a
   * longer lifetime.
   */
  pods: string[]
  /**
   * Secrets of type kubernetes.io/service-account-token, as namespace/name. Their tokens never
   * expire.
   */
  secrets: string[]
}

/** The key ID in a token's JWT header (Kubernetes: keyIDFromPublicKey). */
const getKeyId = (publicKey: string): string =>
  createHash('sha256')
    .update(createPublicKey(publicKey).export({ type: 'spki', format: 'der' }))
    .digest('base64url')

/**
 * `header` is the first part of a token. Users can store any text as the token of a Secret, so it
 * is not parsed as JSON.
 */
export const isSignedBy = (keys: readonly string[], header: string): boolean => {
  const kid = /"kid"\s*:\s*"([\w-]+)"/.exec(Buffer.from(header, 'base64url').toString())?.[1]
  return keys.some((key) => getKeyId(key) === kid)
}

const getJwtHeader = (base64Token: string): string =>
  Buffer.from(base64Token, 'base64').toString().split('.')[0] ?? ''

/** UIDs of the pods on a node that have a token signed by one of the keys. */
const findPodUids = async (node: Machine, keys: readonly string[]): Promise<string[]> => {
  const { stdout } = await node.sh(guestScript('observe/pod-tokens.sh'), { timeoutMs: 30_000 })

  const podUids: string[] = []
  for (const line of stdout.split('\n')) {
    const [uid = '', header = ''] = line.split(' ')
    if (header !== '' && isSignedBy(keys, header)) podUids.push(uid)
  }

  return podUids
}

/**
 * Finds the tokens that one of these public keys verifies. Cannot find tokens that users requested
 * and stored elsewhere.
 */
export const findTokensSignedBy = async (
  { cluster, fleet, connections }: Session,
  keys: readonly string[],
): Promise<TokensInUse> => {
  if (!connections) throw problemError('cluster-not-built', { cluster: cluster.name })

  const queries = nodes(cluster).map(async ({ name }) => findPodUids(fleet.machine(name), keys))
  const podUids = new Set((await Promise.all(queries)).flat())

  // The API server may have to read all Secrets to fill one page of this type, so allow its full
  // request timeout of one minute.
  const callOptions = { deadlineMs: 60_000 }
  const tokenSelector = { fieldSelector: 'type=kubernetes.io/service-account-token' }
  const { anyServer } = connections
  const [pods, secrets] = await Promise.all([
    anyServer.request((client, signal) =>
      client.list<Pod>('/api/v1/pods', { ...callOptions, signal, metadataOnly: true }),
    ),
    anyServer.request((client, signal) =>
      client.list<Secret>('/api/v1/secrets', { ...callOptions, ...tokenSelector, signal }),
    ),
  ])

  return {
    pods: pods.items.filter(({ metadata }) => podUids.has(metadata.uid ?? '')).map(podName),
    secrets: secrets.items
      .filter(({ data }) => data?.token && isSignedBy(keys, getJwtHeader(data.token)))
      .map(podName),
  }
}
