import { createHash, createPublicKey } from 'node:crypto'
import type { KubernetesObject } from '../../client/kubernetes-object.js'
import { type Pod, podName } from '../../drain/pods.js'
import { guestScript } from '../../machine/guest-script.js'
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

type TokenSecret = KubernetesObject & { data?: { token?: string } }

/** Name of a key in the header of a token (Kubernetes: keyIDFromPublicKey). */
const keyIdOf = (publicKey: string): string =>
  createHash('sha256')
    .update(createPublicKey(publicKey).export({ type: 'spki', format: 'der' }))
    .digest('base64url')

/** `header` is the first part of a token. Users can store any text as the token of a Secret. */
export const isSignedBy = (keys: readonly string[], header: string): boolean => {
  const kid = /"kid"\s*:\s*"([\w-]+)"/.exec(Buffer.from(header, 'base64url').toString())?.[1]
  return keys.some((key) => keyIdOf(key) === kid)
}

/**
 * Finds the tokens that one of these public keys verifies. Cannot find tokens that users requested
 * and stored elsewhere.
 */
export const tokensSignedBy = async (
  { cluster, fleet, connections }: Session,
  keys: readonly string[],
): Promise<TokensInUse> => {
  if (!connections) throw problemError('cluster-not-built', { cluster: cluster.name })

  // The API server may read all Secrets before it has a page of this type. It ends a request itself
  // after a minute.
  const call = { deadlineMs: 60_000 }
  const type = { fieldSelector: 'type=kubernetes.io/service-account-token' }
  const onNodes = nodes(cluster).map(async ({ name }) => {
    const { stdout } = await fleet
      .machine(name)
      .sh(guestScript('observe/pod-tokens.sh'), { timeoutMs: 30_000 })
    return stdout.split('\n').flatMap((line) => {
      const [uid = '', header = ''] = line.split(' ')
      return header !== '' && isSignedBy(keys, header) ? [uid] : []
    })
  })

  const uids = new Set((await Promise.all(onNodes)).flat())
  const { anyServer } = connections
  const [pods, secrets] = await Promise.all([
    anyServer.ask((client, signal) =>
      client.list<Pod>('/api/v1/pods', { ...call, signal, metadataOnly: true }),
    ),
    anyServer.ask((client, signal) =>
      client.list<TokenSecret>('/api/v1/secrets', { ...call, ...type, signal }),
    ),
  ])

  const headerOf = (token = ''): string =>
    Buffer.from(token, 'base64').toString().split('.')[0] ?? ''

  return {
    pods: pods.items.filter(({ metadata }) => uids.has(metadata.uid ?? '')).map(podName),
    secrets: secrets.items
      .filter(({ data }) => data?.token && isSignedBy(keys, headerOf(data.token)))
      .map(podName),
  }
}
