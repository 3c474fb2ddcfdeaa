import { existsSync } from 'node:fs'
import { loadClusterFile } from '../../config/load.js'
import type { Cluster } from '../../model/cluster.js'
import type { Emit } from '../../model/event.js'
import { ProblemError } from '../../model/problem.js'
import { requireNotObserved } from '../state/observed.js'
import { findRecordedHost } from '../state/recorded-hosts.js'
import { type Place, stateOf } from '../state/state.js'
import { loadBuiltIn } from './built-in.js'

/** Throws cluster-only-observed if the word is no file, but the name of an observed cluster. */
export const refuseObservedName = async (file: string): Promise<void> => {
  if (/^[a-z0-9-]+$/.test(file) && !existsSync(file)) {
    await requireNotObserved(stateOf(file, 'hosts'))
  }
}

/**
 * Loads the cluster of a file, or the built-in one. Reports warnings. Throws all errors together,
 * before any change.
 */
export const loadOrDefault = async (
  file: string | undefined,
  emit: Emit,
  only?: Place,
): Promise<Cluster> => {
  if (file === undefined) return loadBuiltIn()

  await refuseObservedName(file)
  const { cluster, problems } = await loadClusterFile(file, findRecordedHost(only))
  const errors = problems.filter((problem) => problem.severity === 'error')
  if (errors.length > 0 || !cluster) {
    throw new AggregateError(errors.map((error) => new ProblemError(error)))
  }

  for (const warning of problems) emit({ type: 'warned', problem: warning })
  return cluster
}
