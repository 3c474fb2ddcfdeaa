import { InputLimitError } from '../limits.js'

/**
 * The maximum number of sections in a haproxy file, lines in a section, and directives in an nginx
 * block other than `map` or `geo`.
 */
export const maxProxyConfigItems = 1000

export const checkCount = (count: number, itemName: string): void => {
  if (count > maxProxyConfigItems) {
    throw new InputLimitError(`it has more than ${maxProxyConfigItems} ${itemName}`)
  }
}
