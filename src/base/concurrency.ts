/**
 * Like `Promise.all(items.map(work))`, with at most `limit` calls at a time. Starts no more calls
 * after one has failed.
 */
export const mapWithConcurrency = async <T, R>(
  items: readonly T[],
  limit: number,
  work: (item: T) => Promise<R>,
): Promise<R[]> => {
  const results: R[] = []
  const queue = [...items.entries()]

  const runWorker = async (): Promise<void> => {
    for (let next = queue.shift(); next; next = queue.shift()) {
      const [index, item] = next
      results[index] = await work(item)
    }
  }

  try {
    await Promise.all(Array.from({ length: limit }, runWorker))
  } finally {
    queue.length = 0
  }

  return results
}
