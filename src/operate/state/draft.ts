import { existsSync } from 'node:fs'
import { cp, mkdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { besideOf, removeAbandoned } from '../../base/atomic-file.js'
import { type StateDir, stateRoot } from './state.js'

/** The state of a cluster, as a plan sees it. */
export interface Draft {
  /** The real one until the first `edit`, then the copy. */
  state: StateDir
  /** Runs `change` on a copy of the keys and of the last applied file. */
  edit(change: (state: StateDir) => Promise<void>): Promise<void>
}

/**
 * Lets `work` see what an edit would lead to. The copy contains private keys, so it is in the state
 * directory, and only while `work` runs.
 */
export const withDraft = async <T>(
  real: StateDir,
  work: (draft: Draft) => Promise<T>,
): Promise<T> => {
  const place = join(stateRoot(), 'draft')
  const directory = besideOf(place)

  const copy = async (): Promise<StateDir> => {
    await removeAbandoned(place)
    await mkdir(directory, { recursive: true, mode: 0o700 })

    const paths = { pki: join(directory, 'pki'), cluster: join(directory, 'cluster.json') }
    for (const name of ['pki', 'cluster'] as const) {
      if (existsSync(real[name])) await cp(real[name], paths[name], { recursive: true })
    }
    return { ...real, ...paths }
  }

  const draft: Draft = {
    state: real,
    edit: async (change) => {
      if (draft.state === real) draft.state = await copy()
      await change(draft.state)
    },
  }

  try {
    return await work(draft)
  } finally {
    await rm(directory, { recursive: true, force: true })
  }
}
