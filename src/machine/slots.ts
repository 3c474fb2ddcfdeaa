/**
 * Runs at most `size` tasks at once; the others wait in order. If its signal aborts, a waiting task
 * leaves the queue at once with the signal's reason.
 */
export class Slots {
  #taken = 0
  readonly #queue: (() => void)[] = []

  constructor(private readonly size: number) {}

  async use<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
    await this.#enter(signal)
    try {
      return await work()
    } finally {
      // The slot is passed directly to the next task in the queue, so that a new task cannot take
      // it first.
      const next = this.#queue.shift()
      if (next) next()
      else this.#taken--
    }
  }

  #enter(signal?: AbortSignal): Promise<void> {
    signal?.throwIfAborted()
    if (this.#taken < this.size) {
      this.#taken++
      return Promise.resolve()
    }

    return new Promise((resolve, reject) => {
      const enter = (): void => {
        signal?.removeEventListener('abort', leave)
        resolve()
      }

      const leave = (): void => {
        this.#queue.splice(this.#queue.indexOf(enter), 1)
        reject(signal?.reason)
      }

      signal?.addEventListener('abort', leave, { once: true })
      this.#queue.push(enter)
    })
  }
}
