// PID files for a lab's background processes, which outlive the command that started them.

import { readFile } from 'node:fs/promises'
import { replaceFile } from '../base/atomic-file.js'
import { discardError } from '../base/trace.js'
import { shellQuote } from '../machine/process.js'

/**
 * A process that quorate started. The start time (field 22 of /proc/PID/stat) distinguishes it from
 * a later process with the same id.
 */
export interface OwnedProcess {
  pid: number
  start: string
}

export const readProcessStartTime = async (pid: number): Promise<string | undefined> => {
  try {
    const stat = await readFile(`/proc/${pid}/stat`, 'utf8')
    // The fields after the command name: index 0 is the state, and index 19 the start time.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
    // A zombie has exited and only waits to be reaped.
    return fields[0] === 'Z' ? undefined : fields[19]
  } catch (error) {
    discardError(error)
    return undefined
  }
}

export const isAlive = async (record: OwnedProcess | undefined): Promise<boolean> =>
  record !== undefined && (await readProcessStartTime(record.pid)) === record.start

export const recordProcess = async (path: string, pid: number): Promise<OwnedProcess> => {
  const record = { pid, start: (await readProcessStartTime(pid)) ?? '' }
  await replaceFile(path, JSON.stringify(record), { durable: false })
  return record
}

/** Reads a process record. Undefined if there is none, or if the process has exited. */
export const readRunningProcess = async (path: string): Promise<OwnedProcess | undefined> => {
  try {
    const record = JSON.parse(await readFile(path, 'utf8')) as OwnedProcess
    return (await isAlive(record)) ? record : undefined
  } catch (error) {
    discardError(error)
    return undefined
  }
}

/**
 * A shell line with which a shell records its own process id, which stays the same after `exec`.
 * The parent could be killed before it records it. Field 22 of stat is the start time (proc(5));
 * the name in field 2 is "sh" here, without spaces.
 */
export const renderRecordOwnPid = (path: string): string =>
  `set -- $(cat /proc/$$/stat); printf '{"pid":%s,"start":"%s"}' $$ "\${22}" > ${shellQuote(`${path}.own`)} && mv ${shellQuote(`${path}.own`)} ${shellQuote(path)} || exit 75`
