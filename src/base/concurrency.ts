import pMap from 'p-map'

/**
 * Like `Promise.all(items.map(work))`, with at most `limit` calls at a time. Starts no more calls
 * after one has failed.
 */
export const mapWithConcurrency = <T, R>(
  items: readonly T[],
  concurrency: number,
  work: (item: T) => Promise<R>,
): Promise<R[]> => pMap(items, (item) => work(item), { concurrency })
