import { randomBytes } from 'node:crypto'
import { type FileHandle, mkdir, open } from 'node:fs/promises'
import { dirname } from 'node:path'
import { withPath } from '../base/atomic-file.js'
import { describeError } from '../base/reason.js'
import type { Emit, Event, EventBody } from '../model/event.js'
import { problem } from '../model/problem.js'
import { ownDiskProblem } from './own-disk.js'

type Listener = (event: Event) => void

/**
 * One call of quorate. It adds the common fields to each event, and all listeners get the same
 * event.
 */
export interface Run {
  id: string
  emit: Emit
  /**
   * Calls the listener for all earlier events and every later one. Returns a function that removes
   * the listener.
   */
  listen(listener: Listener): () => void
}

/** `20261217-101502-3f9a`: sorts by time and is short enough to type. */
const makeRunId = (now: Date): string =>
  `${now.toISOString().slice(0, 19).replace(/[-:]/g, '').replace('T', '-')}-${randomBytes(2).toString('hex')}`

/**
 * Version 1 has `steps` in `run.started`. A run starts before it has a plan, so `steps.planned`
 * reports them later.
 */
const withPreviousFields = (body: EventBody): EventBody =>
  body.type === 'run.started' ? { ...body, steps: body.steps ?? 0 } : body

export const startRun = (
  listener: Listener = () => {},
  now: () => Date = () => new Date(),
): Run => {
  const id = makeRunId(now())
  const listeners = new Set([listener])

  /** For a journal that is opened later, when the cluster of the run is known. */
  const before: Event[] = []
  let seq = 0
  return {
    id,
    emit: (body: EventBody) => {
      const event: Event = {
        v: 1,
        run: id,
        seq: seq++,
        at: now().toISOString(),
        ...withPreviousFields(body),
      }

      if (before.length < 1000 && event.type !== 'step.progress') before.push(event)
      for (const one of listeners) one(event)
    },
    listen: (one) => {
      for (const event of before) one(event)
      listeners.add(one)
      return () => void listeners.delete(one)
    },
  }
}

/** The log of quorate's changes to a cluster. Each JSON line is appended with a single write. */
export interface Journal {
  /** Writes pending lines, syncs the disk and closes the file. */
  close(): Promise<void>
}

/** Whether the file ends within a line, after a power failure or on a full disk. */
const endsWithinLine = async (file: FileHandle): Promise<boolean> => {
  const { size } = await file.stat()
  const last = Buffer.alloc(1)
  return (
    size > 0 && (await file.read(last, 0, 1, size - 1)).bytesRead === 1 && last.toString() !== '\n'
  )
}

/**
 * Omits progress events. A line that cannot be written does not stop the work, but the first one is
 * a warning.
 */
export const openJournal = async (
  path: string,
  run: Pick<Run, 'listen' | 'emit'>,
): Promise<Journal> => {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 })
  const file = await open(path, 'a+', 0o600)
  if (await endsWithinLine(file)) await file.appendFile('\n')

  let tail: Promise<unknown> = Promise.resolve()
  let hasWarned = false

  const warn = (error: unknown): void => {
    if (hasWarned) return

    hasWarned = true
    const found =
      ownDiskProblem(withPath(error, path)) ??
      problem('file-access-failed', { file: path, reason: describeError(error) })
    run.emit({ type: 'warned', problem: { ...found, severity: 'warning' } })
  }

  const stop = run.listen((event) => {
    if (event.type === 'step.progress') return
    const line = `${JSON.stringify(event)}\n`
    tail = tail.then(() => file.appendFile(line)).catch(warn)
  })

  return {
    close: async () => {
      stop()
      await tail
      await file.sync().catch(warn)
      await file.close()
    },
  }
}
