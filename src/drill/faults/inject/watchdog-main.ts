// The watchdog process for a fault that powers off, freezes or reboots lab machines. It reverts the
// fault at its deadline, even if quorate was killed, and exits when the fault's record is removed.
// Its argument is the path of that record. It prints `ready` when it is active.

import { setTimeout as sleep } from 'node:timers/promises'
import { openLab } from '../../../lab/lab.js'
import { readRecord } from './lab-fault-record.js'
import { revertRecordedFault } from './revert-lab-fault.js'

const [path = ''] = process.argv.slice(2)
const pollIntervalMs = 250
const maxAttempts = 20

const main = async (): Promise<void> => {
  const record = await readRecord(path)
  if (!record) return

  // The remaining time is calculated once. From here on, only the monotonic clock counts, which is
  // independent of the time of day.
  const endMs = performance.now() + Date.parse(record.undoAt) - Date.now()
  process.stdout.on('error', () => undefined)
  process.stdout.write('ready\n')

  while (performance.now() < endMs) {
    await sleep(Math.max(1, Math.min(pollIntervalMs, endMs - performance.now())))
    if (!(await readRecord(path))) return
  }

  const lab = openLab(record.cluster, record.stateRoot)
  for (let attempt = 0; attempt < maxAttempts; attempt++) {
    try {
      await revertRecordedFault(path, lab)
      break
    } catch {
      await sleep(5000)
    }
  }

  await lab.fleet.close()
}

await main()
