// The local record of an observed cluster: one that quorate inspects, but did not build and does
// not manage.

import { existsSync } from 'node:fs'
import { mkdir, readFile, rm } from 'node:fs/promises'
import { z } from 'zod'
import { replaceFile } from '../../base/atomic-file.js'
import type { TlsIdentity } from '../../client/transport.js'
import { clusterRecord, parseRecord } from '../../config/record.js'
import type { Cluster } from '../../model/cluster.js'
import type { Observation } from '../../model/observation.js'
import { problemError } from '../../model/problem.js'
import type { StateDir } from './layout.js'

/** The TLS client credentials of a cluster. `etcd` is absent if etcd does not use TLS. */
export interface Credentials {
  api: TlsIdentity
  etcd?: TlsIdentity
}

export interface ObservedRecord {
  cluster: Cluster & { observed: Observation }
  credentials: Credentials
}

const identitySchema = z.object({
  ca: z.string(),
  cert: z.string().optional(),
  key: z.string().optional(),
})

/**
 * Fields that this version does not know are accepted. Nothing is applied from this record, so
 * ignoring a field cannot revert a setting.
 */
const schema = z.object({
  v: z.literal(1),
  cluster: clusterRecord,
  observed: z.looseObject({
    at: z.string(),
    named: z.array(z.string()),
    timing: z.looseObject({}),
    machines: z.record(z.string(), z.looseObject({})),
    findings: z.array(z.looseObject({})),
  }),
  credentials: z.object({ api: identitySchema, etcd: identitySchema.optional() }),
})

/** Whether quorate has applied, or begun to apply, a file to the cluster. */
export const isManaged = ({ cluster, intended }: StateDir): boolean =>
  existsSync(cluster) || existsSync(intended)

export const isObserved = (state: StateDir): boolean =>
  existsSync(state.observed) && !isManaged(state)

/** Undefined unless the cluster is only observed. Throws the problems of `parseRecord`. */
export const readObserved = async (state: StateDir): Promise<ObservedRecord | undefined> => {
  if (!isObserved(state)) return undefined

  const text = await readFile(state.observed, 'utf8')
  const { cluster, observed, credentials } = parseRecord(schema, text, state.observed)

  return {
    cluster: { ...cluster, observed: observed as unknown as Observation },
    credentials: credentials as Credentials,
  }
}

/**
 * Writes a single file, so that the spec and the credentials always come from the same discovery.
 */
export const writeObserved = async (
  state: StateDir,
  { cluster: { observed, ...cluster }, credentials }: ObservedRecord,
): Promise<void> => {
  await mkdir(state.dir, { recursive: true, mode: 0o700 })
  await replaceFile(
    state.observed,
    `${JSON.stringify({ v: 1, cluster, observed, credentials }, null, 2)}\n`,
  )
}

export const forgetObserved = (state: StateDir): Promise<void> =>
  rm(state.observed, { force: true })

/**
 * Throws cluster-only-observed. It goes by the local state, so that it also refuses a cluster file
 * that has the name of an observed cluster.
 */
export const requireNotObserved = async (state: StateDir): Promise<void> => {
  const cluster = (await readObserved(state))?.cluster
  if (cluster) {
    throw problemError('cluster-only-observed', {
      cluster: cluster.name,
      host: cluster.observed.named[0] ?? 'USER@HOST',
    })
  }
}
