// Health checks for failures that occur although the API servers are ready. They are advisory, so
// no change waits for them: either the user has to repair the failure, or the change itself does.

import type { ProblemNameWith } from '../model/problem-data.js'
import {
  type Check,
  type CheckPlaceholder,
  checkFailed,
  checkPassed,
  checkUnknown,
  defineCheck,
  type Evaluation,
} from './check.js'
import { needsManagedFiles } from './requirements.js'

const maxShownFailures = 3

const expectNoFailures = (
  failures: string[] | undefined,
  problemName: ProblemNameWith<CheckPlaceholder>,
): Evaluation => {
  if (!failures) return checkUnknown('the API was not queried')
  if (failures.length === 0) return checkPassed('nothing found')

  const evidence = failures.slice(0, maxShownFailures)
  const omittedCount = failures.length - maxShownFailures
  if (omittedCount > 0) evidence.push(`and ${omittedCount} more`)

  return checkFailed(problemName, evidence.join('; '))
}

export const apiHealthChecks: readonly Check[] = [
  defineCheck({
    id: 'cluster/writes',
    description: 'no failed webhook blocks new objects',
    needs: ['writes'],
    isAdvisory: true,
    evaluate: (_cluster, _observed, live) => expectNoFailures(live.blockedWrites, 'writes-blocked'),
  }),
  defineCheck({
    id: 'cluster/extensions',
    description: 'every aggregated API is available',
    needs: ['extensions'],
    isAdvisory: true,
    evaluate: (_cluster, _observed, live) =>
      expectNoFailures(live.deadExtensions, 'aggregated-api-down'),
  }),
  defineCheck({
    id: 'cluster/controllers',
    description: 'the components of Kubernetes have the permissions for their work',
    needs: ['permissions'],
    isAdvisory: true,
    evaluate: (_cluster, _observed, live) =>
      expectNoFailures(live.missingPermissions, 'controller-not-permitted'),
  }),
  defineCheck({
    id: 'cluster/objects',
    description: 'all objects that quorate and kubeadm have created are intact',
    needs: ['objects'],
    isAdvisory: true,
    requires: [needsManagedFiles],
    evaluate: (_cluster, _observed, live) =>
      expectNoFailures(live.deletedObjects, 'objects-deleted'),
  }),
  defineCheck({
    id: 'cluster/addons',
    description: 'the add-ons are ready',
    needs: ['addons'],
    isAdvisory: true,
    applies: ({ addons = {} }) => Object.keys(addons).some((key) => key !== 'networkPolicies'),
    evaluate: (_cluster, _observed, live) => expectNoFailures(live.unreadyAddons, 'addon-down'),
  }),
]
