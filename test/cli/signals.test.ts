import { afterEach, describe, expect, it } from 'vitest'
import { handleInterrupts } from '../../src/cli/signals.js'

const signalNames = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
const originalListeners = new Map(signalNames.map((name) => [name, process.listeners(name)]))

afterEach(() => {
  for (const name of signalNames) {
    for (const listener of process.listeners(name)) {
      if (!originalListeners.get(name)?.includes(listener)) process.off(name, listener)
    }
  }
})

const start = (hasTerminal = true) => {
  const statuses: number[] = []
  const stop = handleInterrupts({ write: () => {} }, (status) => statuses.push(status), hasTerminal)

  const sendSignal = (name: (typeof signalNames)[number] = 'SIGINT') => {
    for (const listener of process.listeners(name)) {
      if (!originalListeners.get(name)?.includes(listener)) listener(name)
    }
  }

  return { stop, press: sendSignal, statuses }
}

describe('Ctrl-C', () => {
  it('first requests a stop, then exits with 130', () => {
    const { stop, press: sendSignal, statuses } = start()
    expect(stop.signal.aborted).toBe(false)

    sendSignal()
    expect(stop.signal.aborted).toBe(true)
    expect(statuses).toEqual([])

    sendSignal()
    expect(statuses).toEqual([130])
  })

  it('is not the same as a closed terminal, which can send SIGHUP twice and never terminates the process at once', () => {
    const { stop, press: sendSignal, statuses } = start()
    sendSignal('SIGHUP')
    expect(stop.signal.aborted).toBe(true)

    sendSignal('SIGHUP')
    sendSignal('SIGTERM')
    sendSignal('SIGHUP')
    expect(statuses).toEqual([])

    sendSignal('SIGTERM')
    expect(statuses).toEqual([130])
  })

  it('a closed terminal does not stop a command that was started with nohup', () => {
    const { stop, press: sendSignal } = start(false)
    sendSignal('SIGHUP')
    expect(stop.signal.aborted).toBe(false)
  })

  it('is left to ssh and kubectl while they use the terminal, but quorate still handles SIGTERM', () => {
    const { stop, press: sendSignal } = start()
    stop.leaveToChild(true)
    sendSignal()
    expect(stop.signal.aborted).toBe(false)

    sendSignal('SIGTERM')
    expect(stop.signal.aborted).toBe(true)
  })
})
