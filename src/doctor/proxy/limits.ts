import { BeyondLimit } from '../limits.js'

/**
 * Sections of a haproxy file, lines of one section, and directives of one block of nginx other than
 * a `map` or `geo`.
 */
export const mostParts = 1000

export const checkCount = (count: number, what: string): void => {
  if (count > mostParts) throw new BeyondLimit(`it has more than ${mostParts} ${what}`)
}
