import { existsSync } from 'node:fs'
import { cp, mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { generateTempPath, removeAbandonedTempFiles } from '../../base/atomic-file.js'
import { getStateRoot, type StateDir } from './state.js'

/** A copy-on-write view of a cluster's local state, for plans. */
export interface Draft {
  /** The real state until the first `edit`, then the copy. */
  state: StateDir
  /** Runs `change` on a copy of the keys and of the last applied file. */
  edit(change: (state: StateDir) => Promise<void>): Promise<void>
}

/**
 * Lets `work` try out edits without touching the real state. The copy contains private keys, so it
 * is kept in the state directory, and removed when `work` ends.
 */
export const withDraft = async <T>(
  realState: StateDir,
  work: (draft: Draft) => Promise<T>,
): Promise<T> => {
  const basePath = join(getStateRoot(), 'draft')
  const directory = generateTempPath(basePath)

  const copyState = async (): Promise<StateDir> => {
    await removeAbandonedTempFiles(basePath)
    await mkdir(directory, { recursive: true, mode: 0o700 })

    const paths = { pki: join(directory, 'pki'), cluster: join(directory, 'cluster.json') }
    for (const name of ['pki', 'cluster'] as const) {
      if (existsSync(realState[name])) await cp(realState[name], paths[name], { recursive: true })
    }

    return { ...realState, ...paths }
  }

  const draft: Draft = {
    state: realState,
    edit: async (change) => {
      if (draft.state === realState) draft.state = await copyState()
      await change(draft.state)
    },
  }

  try {
    return await work(draft)
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}
