import { sha256 } from '../base/sha256.js'
import type { FileSpec } from '../model/managed-file.js'

/**
 * A small file that a step writes at its end. It records that the step was done with exactly this
 * input.
 */
export interface Stamp {
  file: FileSpec
  /** sha256 of the file's content, as in the machine facts. */
  digest: string
}

const stampDir = '/var/lib/quorate/stamps'

/** The stamp for `what` with these `inputs`. It is invalid after any change of an input. */
export const stampOf = (what: string, ...inputs: string[]): Stamp => {
  const content = `${sha256(inputs.join('\0'))}\n`
  return { file: { path: `${stampDir}/${what}`, content, mode: 0o600 }, digest: sha256(content) }
}

export const stampPath = (what: string): string => `${stampDir}/${what}`

/**
 * Exists on a machine that ran a cluster of kubeadm before, from the moment when its owner's files
 * are set aside. guest/leave/ knows it too.
 */
export const adoptedStamp = stampPath('adopted')
