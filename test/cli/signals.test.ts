import { afterEach, describe, expect, it } from 'vitest'
import { handleInterrupts } from '../../src/cli/signals.js'

const names = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
const before = new Map(names.map((name) => [name, process.listeners(name)]))

afterEach(() => {
  for (const name of names) {
    for (const listener of process.listeners(name)) {
      if (!before.get(name)?.includes(listener)) process.off(name, listener)
    }
  }
})

const start = (hasTerminal = true) => {
  const statuses: number[] = []
  const stop = handleInterrupts({ write: () => {} }, (status) => statuses.push(status), hasTerminal)

  const press = (name: (typeof names)[number] = 'SIGINT') => {
    for (const listener of process.listeners(name)) {
      if (!before.get(name)?.includes(listener)) listener(name)
    }
  }

  return { stop, press, statuses }
}

describe('Ctrl-C', () => {
  it('first requests a stop, then ends the process with 130', () => {
    const { stop, press, statuses } = start()
    expect(stop.signal.aborted).toBe(false)

    press()
    expect(stop.signal.aborted).toBe(true)
    expect(statuses).toEqual([])

    press()
    expect(statuses).toEqual([130])
  })

  it('is not the same as a closed terminal, which can send SIGHUP twice and never ends the process at once', () => {
    const { stop, press, statuses } = start()
    press('SIGHUP')
    expect(stop.signal.aborted).toBe(true)

    press('SIGHUP')
    press('SIGTERM')
    press('SIGHUP')
    expect(statuses).toEqual([])

    press('SIGTERM')
    expect(statuses).toEqual([130])
  })

  it('a closed terminal does not stop a command that was started with nohup', () => {
    const { stop, press } = start(false)
    press('SIGHUP')
    expect(stop.signal.aborted).toBe(false)
  })

  it('is left to ssh and kubectl while they use the terminal, but quorate still handles SIGTERM', () => {
    const { stop, press } = start()
    stop.leaveToChild(true)
    press()
    expect(stop.signal.aborted).toBe(false)

    press('SIGTERM')
    expect(stop.signal.aborted).toBe(true)
  })
})
