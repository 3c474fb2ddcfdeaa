import type { Cluster } from '../../model/cluster.js'
import type { FieldPath, Finding } from '../finding.js'
import type { LocalFile } from '../local-files.js'
import type { Wire } from '../v1alpha1.js'

export interface ValidationInput {
  /** With all defaults filled in. */
  cluster: Cluster
  /** The cluster file as written, with absolute paths. Shows which fields the user has set. */
  wire: Wire
  /** The local files that the cluster file refers to. */
  files: readonly LocalFile[]
}

/**
 * One rule across fields. Ignores values that another rule reports as invalid, so that one mistake
 * is reported once.
 */
export type Rule = (subject: ValidationInput) => Finding[]

export const machinePath = (index: number, ...rest: readonly (string | number)[]): FieldPath => [
  'spec',
  'machines',
  index,
  ...rest,
]
