import { watchWaits } from '../base/waiting.js'
import type { Emit } from '../model/event.js'

/** Emits what `work` waits for. Without a `location`, the work is that of the command itself. */
export const reportWaits = <T>(
  emit: Emit,
  work: () => Promise<T>,
  location: { step?: string; machine?: string } = {},
): Promise<T> =>
  watchWaits((report) => {
    if (report) emit({ type: 'wait.progress', ...location, ...report })
    else emit({ type: 'wait.done', ...location })
  }, work)
