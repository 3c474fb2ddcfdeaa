import { sha256 } from '../base/sha256.js'

/**
 * A key for content that depends on these inputs only: equal inputs give the same key, any
 * difference gives another.
 */
export const keyOf = (...inputs: unknown[]): string => sha256(JSON.stringify(inputs)).slice(0, 24)
