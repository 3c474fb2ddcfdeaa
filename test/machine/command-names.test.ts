import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { setTracer } from '../../src/base/trace.js'
import { watchWaits } from '../../src/base/waiting.js'
import { installPackages } from '../../src/bundle/host-packages.js'
import { runProcess } from '../../src/machine/process.js'

let directory: string

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'q-names-'))
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance'] })
})

afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllEnvs()
  setTracer(undefined)
  rmSync(directory, { recursive: true })
})

/** Lets ten seconds pass as soon as `work` has started a command. Returns what users then see. */
const observeSlowCommand = async (work) => {
  const traced: string[] = []
  const waits: string[] = []

  setTracer({
    start: (name) => {
      traced.push(name)
      vi.advanceTimersByTime(10_000)
      return { end: () => undefined, fail: () => undefined }
    },
    discard: () => undefined,
  })
  await watchWaits((report) => report && waits.push(report.waitsFor), work)

  return { traced, waits }
}

it('names a local command after its binary, without its path and arguments', async () => {
  expect(await observeSlowCommand(() => runProcess(['/bin/sh', '-c', 'true']))).toEqual({
    traced: ['local sh'],
    waits: ['"sh" on this computer to finish'],
  })
})

it('names apt-get instead of the shell that runs it', async () => {
  writeFileSync(join(directory, 'apt-get'), '#!/bin/sh\n', { mode: 0o755 })
  vi.stubEnv('PATH', `${directory}${delimiter}${process.env.PATH}`)

  const install = () => installPackages(() => undefined, 'images', ['skopeo'], 0)

  expect(await observeSlowCommand(install)).toEqual({
    traced: ['local apt-get'],
    waits: ['"apt-get" on this computer to finish'],
  })
})
