import { existsSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { beforeEach } from 'vitest'

const longestHoldMs = 600_000

/**
 * If QUORATE_TEST_HOLD names a file, a failure is written there, and the machines stay until you
 * delete it.
 */
const hold = async (text: string): Promise<void> => {
  const path = process.env.QUORATE_TEST_HOLD
  if (!path) return

  writeFileSync(path, text)
  for (const endMs = Date.now() + longestHoldMs; existsSync(path) && Date.now() < endMs; ) {
    await sleep(500)
  }
}

/**
 * For a file in which each test needs the one before: after a failure, the others fail at once, and
 * do not wait for their time limits.
 */
export const inOrder = (): void => {
  let failed: string | undefined
  beforeEach(({ task, onTestFailed }) => {
    if (failed) throw new Error(`not run, because this test has failed: ${failed}`)

    onTestFailed(async () => {
      failed = task.name
      await hold(`${task.name}\n${task.result?.errors?.[0]?.message}\n`)
    }, 2 * longestHoldMs)
  })
}
