import { knownVersions } from '../../src/config/versions.js'
import { measure } from './command.js'

/**
 * Builds the bundles of the last two versions of Kubernetes, so that no measured command has to
 * compile one.
 */
export const buildUpgradeBundles = async (): Promise<void> => {
  for (const version of knownVersions.slice(-2)) {
    await measure(['bundle', 'build', version], 3_600_000)
  }
}
