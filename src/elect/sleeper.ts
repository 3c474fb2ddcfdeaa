/**
 * An interruptible sleep for use in loops. Unlike `Promise.race`, it leaves no pending listeners.
 */
export class Sleeper {
  #wake: (() => void) | undefined
  #awake = false

  /** Ends the current wait and makes all later ones return at once. */
  interrupt(): void {
    this.#awake = true
    this.#wake?.()
  }

  sleep(ms: number): Promise<void> {
    if (this.#awake || ms <= 0) return Promise.resolve()

    return new Promise((resolve) => {
      const finish = () => {
        clearTimeout(timer)
        this.#wake = undefined
        resolve()
      }

      const timer = setTimeout(finish, ms)
      this.#wake = finish
    })
  }
}
