/**
 * A semaphore: runs at most `size` tasks at once; the others wait in order. If its signal aborts, a
 * waiting task leaves the queue at once with the signal's reason.
 */
export class Slots {
  #inUse = 0
  readonly #queue: (() => void)[] = []

  constructor(private readonly size: number) {}

  async use<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    await this.#acquire(signal)
    try {
      return await work()
    } finally {
      // The slot is passed directly to the next task in the queue, so that a new task cannot take
      // it first.
      const next = this.#queue.shift()
      if (next) next()
      else this.#inUse--
    }
  }

  #acquire(signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted()
    if (this.#inUse < this.size) {
      this.#inUse++
      return Promise.resolve()
    }

    return new Promise((resolve, reject) => {
      const onSlotFree = (): void => {
        signal?.removeEventListener('abort', onAbort)
        resolve()
      }

      const onAbort = (): void => {
        this.#queue.splice(this.#queue.indexOf(onSlotFree), 1)
        reject(signal?.reason)
      }

      signal?.addEventListener('abort', onAbort, { once: true })
      this.#queue.push(onSlotFree)
    })
  }
}
