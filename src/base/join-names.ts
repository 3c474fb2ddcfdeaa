/** `cp-1, cp-2 and cp-3`. */
export const joinNames = (names: readonly string[], conjunction: 'and' | 'or' = 'and'): string =>
  names.length < 2
    ? names.join('')
    : `${names.slice(0, -1).join(', ')} ${conjunction} ${names.at(-1)}`
