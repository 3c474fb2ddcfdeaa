import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { z } from 'zod'
import { replaceFile } from '../../../base/atomic-file.js'
import { discardError } from '../../../base/trace.js'
import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import { parseRecord, record } from '../../../config/record.js'
import type { StateDir } from '../../../operate/state/layout.js'

/**
 * What `quorate adopt` found in a kubeadm cluster. It exists until `quorate apply` has taken
 * over the last machine.
 */
export interface Takeover {
  v: 1
  /**
   * The machines that are not taken over yet. `files`: digests of the user's files by path; absent
   * if the machine did not respond.
   */
  machines: { name: string; address: string; files?: Record<string, string> }[]
  /** The objects that quorate declares, as the user had them. */
  objects: KubernetesObject[]
  /** Path of the backup from before the first change. */
  backup?: string
  /** All checks have passed. Only workers that did not respond are left. */
  ended?: true
}

const schema = record<Takeover>({
  v: z.literal(1),
  machines: z.array(
    z.strictObject({
      name: z.string(),
      address: z.string(),
      files: z.record(z.string(), z.string()).exactOptional(),
    }),
  ),
  objects: z.array(z.custom<KubernetesObject>()),
  backup: z.string().optional(),
  ended: z.literal(true).optional(),
})

const getRecordPath = ({ dir }: Pick<StateDir, 'dir'>): string => join(dir, 'takeover.json')

/** Undefined if there is nothing to take over. Throws the errors of `parseRecord`. */
export const readTakeover = async (state: Pick<StateDir, 'dir'>): Promise<Takeover | undefined> => {
  const text = await readFile(getRecordPath(state), 'utf8').catch(
    (error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return discardError(error)
      throw error
    },
  )

  return text === undefined ? undefined : parseRecord(schema, text, getRecordPath(state))
}

/** Writes the record, or deletes it when no machine remains. */
export const saveTakeover = (state: Pick<StateDir, 'dir'>, takeover: Takeover): Promise<void> =>
  takeover.machines.length > 0
    ? replaceFile(getRecordPath(state), JSON.stringify(takeover), { mode: 0o600 })
    : rm(getRecordPath(state), { force: true })

/** Whether the cluster as a whole still waits for `quorate apply`. */
export const isTakeoverUnfinished = (takeover: Takeover | undefined): takeover is Takeover =>
  takeover !== undefined && !takeover.ended
