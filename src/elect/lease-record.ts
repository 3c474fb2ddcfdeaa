import type { KubernetesObject } from '../client/kubernetes-object.js'
import { problemError } from '../model/problem.js'
import type { Claimant, Holder } from './lock.js'

export interface LeaseObject extends KubernetesObject {
  spec?: {
    holderIdentity?: string
    leaseDurationSeconds?: number
    acquireTime?: string
    renewTime?: string
    leaseTransitions?: number
    [field: string]: unknown
  }
}

export const instanceAnnotation = 'quorate.dev/instance'
export const tokenAnnotation = 'quorate.dev/fencing-token'

/** The MicroTime format of Kubernetes. */
const microTime = (now: Date): string => now.toISOString().replace('Z', '000Z')

/** undefined = free: the Lease has no holder, for example after a release. */
export const holderOfLease = (lease: LeaseObject | undefined): Holder | undefined => {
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
  lease: LeaseObject,
  annotations: Record<string, string | undefined>,
): LeaseObject['metadata'] => {
  const { managedFields: _, ...metadata } = lease.metadata
  const all = Object.entries({ ...metadata.annotations, ...annotations }).filter(
    (pair): pair is [string, string] => pair[1] !== undefined,
  )

  return { ...metadata, annotations: Object.fromEntries(all) } as LeaseObject['metadata']
}

/**
 * The Lease after `claimant` takes it, from the previous one or from nothing. Its resourceVersion
 * makes the write fail if the Lease has changed.
 */
export const takenLease = (
  before: LeaseObject | undefined,
  name: { namespace: string; name: string },
  claimant: Claimant,
  ttlMs: number,
): LeaseObject => {
  const base: LeaseObject = before ?? {
    apiVersion: 'coordination.k8s.io/v1',
    kind: 'Lease',
    metadata: name,
  }

  const now = microTime(new Date())
  return {
    ...base,
    metadata: withAnnotations(base, {
      [instanceAnnotation]: claimant.instance,
      [tokenAnnotation]: undefined,
    }),
    spec: {
      ...base.spec,
      holderIdentity: claimant.identity,
      leaseDurationSeconds: Math.ceil(ttlMs / 1000),
      acquireTime: now,
      renewTime: now,
      leaseTransitions: (before?.spec?.leaseTransitions ?? -1) + 1,
    },
  }
}

export const renewedLease = (lease: LeaseObject, token: string): LeaseObject => ({
  ...lease,
  metadata: withAnnotations(lease, { [tokenAnnotation]: token }),
  spec: { ...lease.spec, renewTime: microTime(new Date()) },
})

/** A released Lease: others can take it at once. client-go writes the same values. */
export const releasedLease = (lease: LeaseObject): LeaseObject => ({
  ...lease,
  metadata: withAnnotations(lease, {
    [instanceAnnotation]: undefined,
    [tokenAnnotation]: undefined,
  }),
  spec: {
    ...lease.spec,
    holderIdentity: '',
    leaseDurationSeconds: 1,
    renewTime: microTime(new Date()),
  },
})

/**
 * Whether a Lease without a holder was given up by its holder, which then also removes its
 * annotation.
 */
export const isReleased = (lease: LeaseObject | undefined): boolean =>
  lease !== undefined && !lease.metadata.annotations?.[instanceAnnotation]

/**
 * The fencing token: the resource version of the write that took the Lease. It is a revision of the
 * store and only grows, even if the Lease is deleted and created again (leaseTransitions would
 * restart at 0). Kubernetes guarantees comparable numbers since v1.35 (KEP-5504), and every server
 * with etcd used them before. Throws lock-store-unsupported if the version is not a number.
 */
export const tokenOfLease = (lease: LeaseObject, endpoint: string): string => {
  const version = lease.metadata.resourceVersion ?? ''
  if (!/^[1-9]\d*$/.test(version)) {
    throw problemError('lock-store-unsupported', {
      endpoint,
      reason: `the resourceVersion "${version}" is not a number`,
    })
  }

  return version
}
