// Builds and parses the Lease objects of `KubernetesLock`. Annotations add the holder's unique
// instance id and its fencing token to the standard fields.

import { formatMicroTime, type Lease } from '../client/kubernetes-lease.js'
import type { ObjectMeta } from '../model/kubernetes-object.js'
import { problemError } from '../model/problem.js'
import type { ElectionCandidate, Holder } from './lock.js'

export const instanceAnnotation = 'quorate.dev/instance'
export const tokenAnnotation = 'quorate.dev/fencing-token'

/** Returns undefined if the Lease has no holder, for example after a release. */
export const parseLeaseHolder = (lease: Lease | undefined): Holder | undefined => {
  const { holderIdentity, acquireTime, leaseDurationSeconds } = lease?.spec ?? {}
  if (!lease || !holderIdentity) return undefined

  const annotations = lease.metadata.annotations ?? {}
  const token = annotations[tokenAnnotation]
  const instance = annotations[instanceAnnotation]

  return {
    identity: holderIdentity,
    ...(instance ? { instance } : {}),
    ...(token ? { token } : {}),
    ...(acquireTime ? { since: acquireTime } : {}),
    ...(leaseDurationSeconds ? { ttlMs: leaseDurationSeconds * 1000 } : {}),
  }
}

const withAnnotations = (
  lease: Lease,
  annotations: Record<string, string | undefined>,
): ObjectMeta => {
  const { managedFields: _, ...metadata } = lease.metadata
  const entries = Object.entries({ ...metadata.annotations, ...annotations }).filter(
    (pair): pair is [string, string] => pair[1] !== undefined,
  )

  return { ...metadata, annotations: Object.fromEntries(entries) }
}

/**
 * Builds the Lease that makes `candidate` the holder. It keeps the previous Lease's
 * resourceVersion, so the write fails if the Lease has changed in the meantime.
 */
export const buildAcquiredLease = (
  previous: Lease | undefined,
  name: { namespace: string; name: string },
  candidate: ElectionCandidate,
  ttlMs: number,
): Lease => {
  const base: Lease = previous ?? {
    apiVersion: 'coordination.k8s.io/v1',
    kind: 'Lease',
    metadata: name,
  }

  const now = formatMicroTime(new Date())
  return {
    ...base,
    metadata: withAnnotations(base, {
      [instanceAnnotation]: candidate.instance,
      [tokenAnnotation]: undefined,
    }),
    spec: {
      ...base.spec,
      holderIdentity: candidate.identity,
      leaseDurationSeconds: Math.ceil(ttlMs / 1000),
      acquireTime: now,
      renewTime: now,
      leaseTransitions: (previous?.spec?.leaseTransitions ?? -1) + 1,
    },
  }
}

export const buildRenewedLease = (lease: Lease, token: string): Lease => ({
  ...lease,
  metadata: withAnnotations(lease, { [tokenAnnotation]: token }),
  spec: { ...lease.spec, renewTime: formatMicroTime(new Date()) },
})

/** A released Lease: others can take it at once. client-go writes the same values. */
export const buildReleasedLease = (lease: Lease): Lease => ({
  ...lease,
  metadata: withAnnotations(lease, {
    [instanceAnnotation]: undefined,
    [tokenAnnotation]: undefined,
  }),
  spec: {
    ...lease.spec,
    holderIdentity: '',
    leaseDurationSeconds: 1,
    renewTime: formatMicroTime(new Date()),
  },
})

/**
 * Whether a Lease without a holder was released properly, rather than cleared by someone else. A
 * release also removes the instance annotation.
 */
export const isReleased = (lease: Lease | undefined): boolean =>
  lease !== undefined && !lease.metadata.annotations?.[instanceAnnotation]

/**
 * The fencing token: the resource version of the write that took the Lease. It is a revision of the
 * store and only grows, even if the Lease is deleted and created again (leaseTransitions would
 * restart at 0). Kubernetes guarantees comparable numbers since v1.35 (KEP-5504), and every server
 * with etcd used them before. Throws lock-store-unsupported if the version is not a number.
 */
export const getFencingToken = (lease: Lease, endpoint: string): string => {
  const version = lease.metadata.resourceVersion ?? ''
  if (!/^[1-9]\d*$/.test(version)) {
    throw problemError('lock-store-unsupported', {
      endpoint,
      reason: `the resourceVersion "${version}" is not a number`,
    })
  }

  return version
}
