import { sha256 } from '../base/sha256.js'

/**
 * Computes the cache key for content that depends only on these inputs.
 */
export const computeCacheKey = (...inputs: unknown[]): string =>
  sha256(JSON.stringify(inputs)).slice(0, 24)
