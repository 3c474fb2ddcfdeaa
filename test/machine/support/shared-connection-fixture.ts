import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach } from 'vitest'

export const connectionCleanups: (() => Promise<void>)[] = []

export const socketPath = async (): Promise<string> => {
  const dir = await mkdtemp(join(tmpdir(), 'quorate-mux-'))
  connectionCleanups.push(() => rm(dir, { recursive: true }))
  return join(dir, 's')
}

export const cleanUpAfterEachTest = (): void => {
  afterEach(async () => {
    for (const close of connectionCleanups.splice(0)) await close()
  })
}
