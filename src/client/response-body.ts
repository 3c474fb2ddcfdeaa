import { inputLimits } from '../base/input-limits.js'

const maxBodyBytes = inputLimits.responseBytes

/** Collects the parts of a response, up to a limit. */
export class ResponseBody {
  readonly #parts: Buffer[] = []
  #bytes = 0

  /** Throws if the response is too large. */
  add(part: Buffer): void {
    this.#bytes += part.length
    if (this.#bytes > maxBodyBytes) {
      throw new Error(`the response is larger than ${maxBodyBytes} bytes`)
    }

    this.#parts.push(part)
  }

  toBuffer(): Buffer {
    const [first] = this.#parts
    return first && this.#parts.length === 1 ? first : Buffer.concat(this.#parts)
  }
}
