import { discardError } from './trace.js'

export interface Memo<T> {
  (key: string): Promise<T>
  invalidateCache(key: string): void
  /** Updates a cached value. Does nothing if the value was not requested yet. */
  update(key: string, change: (value: T) => T): void
}

/** Caches one value per key. Parallel callers share one request. Failures are not cached. */
export const memo = <T>(query: (key: string) => Promise<T>): Memo<T> => {
  const cache = new Map<string, Promise<T>>()

  const store = (key: string, promise: Promise<T>): Promise<T> => {
    cache.set(key, promise)
    promise.catch((error: unknown) => {
      discardError(error)
      if (cache.get(key) === promise) cache.delete(key)
    })

    return promise
  }

  const get = (key: string): Promise<T> => cache.get(key) ?? store(key, query(key))
  return Object.assign(get, {
    invalidateCache: (key: string) => void cache.delete(key),
    update: (key: string, change: (value: T) => T) => {
      const cached = cache.get(key)
      if (cached) store(key, cached.then(change))
    },
  })
}
