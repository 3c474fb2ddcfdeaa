/**
 * Counts the CPUs of a kernel list such as `0-3,6`. A range that is not numeric counts as
 * `invalidRangeSize`.
 */
export const countCpus = (list: string, invalidRangeSize: number): number =>
  list.split(',').reduce((count, range) => {
    const [first = 0, last = first] = range.split('-').map(Number)
    const size = last - first + 1
    return count + (Number.isNaN(size) ? invalidRangeSize : size)
  }, 0)
