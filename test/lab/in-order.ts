import { beforeEach } from 'vitest'

/** For a file in which each test needs the one before: after a failure, the others fail at once, and do not wait for their time limits. */
export const inOrder = (): void => {
  let failed: string | undefined
  beforeEach(({ task, onTestFailed }) => {
    if (failed) throw new Error(`not run, because this test has failed: ${failed}`)
    onTestFailed(() => {
      failed = task.name
    })
  })
}
