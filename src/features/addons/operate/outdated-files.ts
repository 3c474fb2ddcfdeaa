// Keeps older copies of manifests and charts from undoing newer changes. The cluster has the history,
// and this computer remembers which version it last applied from each directory.

import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { hostname, userInfo } from 'node:os'
import { join } from 'node:path'
import { replaceFile } from '../../../base/atomic-file.js'
import { sha256 } from '../../../base/sha256.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import { queryApiServer } from '../../../drain/access.js'
import { type Problem, ProblemError, problem } from '../../../model/problem.js'
import type { Session } from '../../../operate/access/session.js'
import { observeThroughApi, requireApi } from '../../../steps/api-access.js'
import type { StepContext } from '../../../steps/context.js'
import { applyWithRetry } from '../../../steps/server-side-apply.js'
import type { StepWork } from '../../../steps/step.js'
import {
  type AddonVersion,
  getVersionId,
  readDesiredVersion,
  readRecordedVersion,
} from '../steps/fingerprints.js'
import {
  type AddonHistory,
  addChange,
  buildHistorySecret,
  findUndoneChange,
  readHistory,
} from '../steps/history.js'

/** One copy of the files. `directory` is that of the cluster file. */
export interface Checkout extends Pick<Session, 'state'> {
  directory?: string | undefined
}

const getAppliedPath = ({ state, directory = '' }: Checkout): string =>
  join(state.dir, `addons-applied-${sha256(directory).slice(0, 16)}`)

const readAppliedId = async (checkout: Checkout): Promise<string | undefined> => {
  const path = getAppliedPath(checkout)
  return existsSync(path) ? readFile(path, 'utf8') : undefined
}

const writeAppliedId = (checkout: Checkout, version: AddonVersion): Promise<void> =>
  replaceFile(getAppliedPath(checkout), getVersionId(version))

/** For files that the cluster matches already, so that no step has run. */
export const rememberAppliedFiles = async (
  checkout: Checkout,
  { cluster }: Pick<StepContext, 'cluster'>,
): Promise<void> => writeAppliedId(checkout, await readDesiredVersion(cluster, {}))

interface Review {
  history: AddonHistory
  desired: AddonVersion
  refusal?: Problem
}

const reviewFiles = async (
  { cluster, overwrite }: StepContext,
  client: KubernetesClient,
  checkout: Checkout,
): Promise<Review> => {
  const history = (await readHistory(client)) ?? {
    current: await readRecordedVersion(client, await readDesiredVersion(cluster, {})),
    changes: [],
  }
  const desired = await readDesiredVersion(cluster, history.current)
  const undone = findUndoneChange(history, desired, await readAppliedId(checkout))
  if (!undone || overwrite) return { history, desired }

  const { names, change } = undone
  const refusal = problem('addon-files-outdated', {
    of: names.slice(0, 5).join(', ') + (names.length > 5 ? ` and ${names.length - 5} more` : ''),
    by: change.by,
    at: change.at.slice(0, 16).replace('T', ' '),
  })
  return { history, desired, refusal }
}

const recordChange = async (ctx: StepContext, checkout: Checkout): Promise<void> => {
  const { history, desired, refusal } = await queryApiServer(ctx, (client) =>
    reviewFiles(ctx, client, checkout),
  )
  if (refusal) throw new ProblemError(refusal)

  const author = { by: `${userInfo().username}@${hostname()}`, at: new Date().toISOString() }
  const next = addChange(history, desired, author)
  if (next) await applyWithRetry(await requireApi(ctx), buildHistorySecret(next), ctx.signal)
  await writeAppliedId(checkout, desired)
}

/**
 * Returns a wrapper for the steps of the manifests and the charts, which run in parallel. The first
 * one records the change for both, before it applies anything.
 */
export const guardAgainstOutdatedFiles = (checkout: Checkout): ((work: StepWork) => StepWork) => {
  let recording: Promise<void> | undefined

  return (work) => ({
    observe: async (ctx, machine) => {
      const status = await work.observe(ctx, machine)
      if (status.state !== 'todo' || !(await ctx.api(1500))) return status

      return observeThroughApi(ctx, async (client) => {
        const { refusal } = await reviewFiles(ctx, client, checkout)
        return refusal ? { ...status, state: 'blocked', problem: refusal } : status
      })
    },
    run: async (ctx, machine) => {
      recording ??= recordChange(ctx, checkout)
      await recording
      await work.run(ctx, machine)
    },
  })
}
