import type { ProblemName } from '../model/problem-codes.js'
import type { Live } from '../observe/live.js'
import type { Part } from '../observe/parts.js'
import { type Check, checkFailed, checkPassed, checkUnknown, defineCheck } from './claim.js'
import { withOwnFiles } from './requirements.js'

const most = 3

/**
 * A check that holds if its part has found nothing. No change waits for it: it may be the owner's
 * to repair, or the change repairs it.
 */
const nothingFound = (
  id: string,
  claim: string,
  part: Part,
  found: (live: Live) => string[] | undefined,
  problem: ProblemName,
): Check =>
  defineCheck({
    id,
    claim,
    needs: [part],
    advice: true,
    judge: (_cluster, _observed, live) => {
      const findings = found(live)
      if (!findings) return checkUnknown('the API was not queried')
      if (findings.length === 0) return checkPassed('nothing found')

      const more = findings.length > most ? [`and ${findings.length - most} more`] : []
      return checkFailed(problem, [...findings.slice(0, most), ...more].join('; '))
    },
  })

export const apiWorkChecks: readonly Check[] = [
  nothingFound(
    'cluster/writes',
    'no failed webhook blocks new objects',
    'writes',
    (live) => live.blockedWrites,
    'writes-blocked',
  ),
  nothingFound(
    'cluster/extensions',
    'every aggregated API is available',
    'extensions',
    (live) => live.deadExtensions,
    'aggregated-api-down',
  ),
  nothingFound(
    'cluster/controllers',
    'the scheduler and the controllers have the permissions for their work',
    'permissions',
    (live) => live.missingPermissions,
    'controller-not-permitted',
  ),
  {
    ...nothingFound(
      'cluster/objects',
      'all objects that quorate has created exist',
      'objects',
      (live) => live.deletedObjects,
      'objects-deleted',
    ),
    requires: [withOwnFiles],
  },
  {
    ...nothingFound(
      'cluster/addons',
      'the add-ons are ready',
      'addons',
      (live) => live.unreadyAddons,
      'addon-down',
    ),
    applies: ({ addons }) => addons !== undefined,
  },
]
