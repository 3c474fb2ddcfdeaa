import { problemError } from '../../model/problem.js'

/**
 * Commands that delete data require the name of the cluster as confirmation. Throws
 * name-not-confirmed.
 */
export const requireConfirmedName = (clusterName: string, typedName: string | undefined): void => {
  if (typedName !== clusterName) {
    throw problemError('name-not-confirmed', {
      cluster: clusterName,
      given: typedName === undefined ? 'nothing' : `"${typedName}"`,
    })
  }
}
