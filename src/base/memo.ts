import { discardError } from './trace.js'

export interface Memo<T> {
  (key: string): Promise<T>
  forget(key: string): void
  /** Updates a cached value. Does nothing if the value was not requested yet. */
  learn(key: string, change: (value: T) => T): void
}

/** Caches one value per key. Parallel callers share one request. Failures are not cached. */
export const memo = <T>(query: (key: string) => Promise<T>): Memo<T> => {
  const known = new Map<string, Promise<T>>()

  const keep = (key: string, asked: Promise<T>): Promise<T> => {
    known.set(key, asked)
    asked.catch((error: unknown) => {
      discardError(error)
      if (known.get(key) === asked) known.delete(key)
    })

    return asked
  }

  const get = (key: string): Promise<T> => known.get(key) ?? keep(key, query(key))
  return Object.assign(get, {
    forget: (key: string) => void known.delete(key),
    learn: (key: string, change: (value: T) => T) => {
      const have = known.get(key)
      if (have) keep(key, have.then(change))
    },
  })
}
