import { existsSync, readFileSync } from 'node:fs'
import type { FindRecordedSpecs } from '../../config/absent-fields.js'
import { selectUnfinishedChange } from './applied.js'
import { type ChangeRecord, parseChange } from './change-record.js'
import { getProviderFromEnv, getStateDir, type ProviderName } from './state.js'

const readRecord = (path: string): ChangeRecord | undefined =>
  existsSync(path) ? parseChange(readFileSync(path, 'utf8'), path) : undefined

/**
 * Finds what a cluster has, for the fields that its file omits. With `onlyProvider`, a command for
 * existing hosts ignores a lab with the same name, and the other way round.
 */
export const findRecordedSpecs =
  (onlyProvider: ProviderName | undefined = getProviderFromEnv()): FindRecordedSpecs =>
  (cluster) => {
    for (const providerName of onlyProvider ? [onlyProvider] : (['hosts', 'lab'] as const)) {
      const state = getStateDir(cluster, providerName)
      const applied = readRecord(state.cluster)
      const latest = selectUnfinishedChange(applied, readRecord(state.intended)) ?? applied
      if (latest) return { applied: (applied ?? latest).cluster, latest: latest.cluster }
    }

    return undefined
  }
