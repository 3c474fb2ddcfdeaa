import { problemError } from '../../model/problem.js'

/**
 * Commands that delete data require the name of the cluster as confirmation. Throws
 * name-not-confirmed.
 */
export const requireName = (cluster: string, typed: string | undefined): void => {
  if (typed !== cluster) {
    throw problemError('name-not-confirmed', {
      cluster,
      given: typed === undefined ? 'nothing' : `"${typed}"`,
    })
  }
}
