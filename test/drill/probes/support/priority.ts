import { runProcess } from '../../../../src/machine/process.js'

/**
 * Increases the priority of this process if permitted. The target runs in the test process and must
 * not be slow because of other load.
 */
export const setRealTimePriority = async (enabled: boolean): Promise<void> => {
  const policy = enabled ? ['--rr', '-a', '-p', '1'] : ['--other', '-a', '-p', '0']
  await runProcess(['chrt', ...policy, String(process.pid)], { allowFailure: true }).catch(
    () => undefined,
  )
}
