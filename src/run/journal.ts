// Distributes the events of a run (one invocation of quorate) to listeners, and appends them to the
// journal: a cluster's log of changes, with one JSON event per line.

import { randomBytes } from 'node:crypto'
import { type FileHandle, mkdir, open } from 'node:fs/promises'
import { dirname } from 'node:path'
import { withErrorPath } from '../base/atomic-file.js'
import { describeError } from '../base/describe-error.js'
import type { Emit, Event, EventBody } from '../model/event.js'
import { problem } from '../model/problem.js'
import { toLocalDiskProblem } from './local-disk.js'

type Listener = (event: Event) => void

/**
 * Adds the run id, a sequence number and the time to each event, and passes it to all listeners.
 */
export interface Run {
  id: string
  emit: Emit
  /**
   * Replays earlier events to the listener (the first `maxReplayedEvents`, without progress
   * events), then calls it for every new one. Returns a function that removes the listener.
   */
  listen(listener: Listener): () => void
}

/** `20261217-101502-3f9a`: sorts by time and is short enough to type. */
const generateRunId = (now: Date): string => {
  const timestamp = now.toISOString().slice(0, 19).replace(/[-:]/g, '').replace('T', '-')
  return `${timestamp}-${randomBytes(2).toString('hex')}`
}

const isProgress = ({ type }: Event): boolean =>
  type === 'step.progress' || type.startsWith('wait.')

const maxReplayedEvents = 1000

export const startRun = (
  listener: Listener = () => {},
  now: () => Date = () => new Date(),
): Run => {
  const id = generateRunId(now())
  const listeners = new Set([listener])

  // The journal is opened only once the cluster is known, so earlier events are buffered for it.
  const replayBuffer: Event[] = []
  let seq = 0

  return {
    id,
    emit: (body: EventBody) => {
      const event: Event = {
        v: 1,
        run: id,
        seq: seq++,
        at: now().toISOString(),
        ...body,
      }

      if (replayBuffer.length < maxReplayedEvents && !isProgress(event)) {
        replayBuffer.push(event)
      }
      for (const subscriber of listeners) subscriber(event)
    },
    listen: (subscriber) => {
      for (const event of replayBuffer) subscriber(event)
      listeners.add(subscriber)
      return () => void listeners.delete(subscriber)
    },
  }
}

/** An open journal file. Each line is appended with a single write. */
export interface Journal {
  /** Writes pending lines, syncs the disk and closes the file. */
  close(): Promise<void>
}

/** Whether the file ends within a line, after a power failure or on a full disk. */
const hasPartialLastLine = async (file: FileHandle): Promise<boolean> => {
  const { size } = await file.stat()
  if (size === 0) return false

  const lastByte = Buffer.alloc(1)
  const { bytesRead } = await file.read(lastByte, 0, 1, size - 1)
  return bytesRead === 1 && lastByte.toString() !== '\n'
}

/**
 * Appends the events of a run to the journal file, except progress events. A failed write does not
 * stop the run, and only the first failure is reported as a warning.
 */
export const openJournal = async (
  path: string,
  run: Pick<Run, 'listen' | 'emit'>,
): Promise<Journal> => {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 })
  const file = await open(path, 'a+', 0o600)
  // Terminate a truncated line, so that it does not corrupt the next event.
  if (await hasPartialLastLine(file)) await file.appendFile('\n')

  let pendingWrites: Promise<unknown> = Promise.resolve()
  let hasWarned = false

  const warn = (error: unknown): void => {
    if (hasWarned) return

    hasWarned = true
    const writeProblem =
      toLocalDiskProblem(withErrorPath(error, path)) ??
      problem('file-access-failed', { file: path, reason: describeError(error) })
    run.emit({ type: 'warned', problem: { ...writeProblem, severity: 'warning' } })
  }

  const stopListening = run.listen((event) => {
    if (isProgress(event)) return
    const line = `${JSON.stringify(event)}\n`
    pendingWrites = pendingWrites.then(() => file.appendFile(line)).catch(warn)
  })

  return {
    close: async () => {
      stopListening()
      await pendingWrites
      await file.sync().catch(warn)
      await file.close()
    },
  }
}
