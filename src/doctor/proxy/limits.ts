import { BeyondLimit } from '../limits.js'

/**
 * The maximum number of sections in a haproxy file, lines in a section, and directives in an nginx
 * block other than `map` or `geo`.
 */
export const mostParts = 1000

export const checkCount = (count: number, itemName: string): void => {
  if (count > mostParts) throw new BeyondLimit(`it has more than ${mostParts} ${itemName}`)
}
