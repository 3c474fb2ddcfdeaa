// Writes and reads the directory of a recorded drill. It has run.json and a directory per fault,
// such as faults/001-etcd-leader-kill/, with operations.ndjson, watch.ndjson, hashes.json,
// timeline.json and a final state per source, such as final-apiserver-cp-1.json. counts.json is
// written last, and shows whether the others are whole.

import { mkdir, readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describeError } from '../../base/describe-error.js'
import { discardError, fallBackTo } from '../../base/trace.js'
import { problemError } from '../../model/problem.js'
import { NdjsonWriter, readNdjson } from './ndjson.js'
import { toRecordError, writeRecordFile } from './record-file.js'
import type { FinalState, History, MemberHash, Operation, WatchEvent } from './types.js'

/** The content of run.json. */
export interface RunHead {
  v: 1
  /** Version of quorate that recorded the run. */
  quorate: string
  cluster: string
  /** RFC 3339. */
  startedAt: string
  /** Further data of the recorder. */
  [more: string]: unknown
}

export interface RecordedFault {
  /** Position of the fault in the run, starting at 1. */
  n: number
  id: string
  directory: string
}

/** How many records a fault had when it ended. Absent in the runs of releases up to 0.4.0. */
interface RecordCounts {
  operations: number
  watches: number
  finals: number
}

/** Writes a JSON file atomically, even if the power fails. */
const writeJsonFile = (path: string, value: unknown): Promise<void> =>
  writeRecordFile(path, `${JSON.stringify(value, null, 2)}\n`)

const readJsonFile = async <T>(path: string): Promise<T | undefined> => {
  let text: string
  try {
    text = await readFile(path, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return discardError(error)

    throw problemError(
      'no-recorded-run',
      { directory: path, reason: describeError(error) },
      { cause: error },
    )
  }

  try {
    return JSON.parse(text) as T
  } catch (error) {
    throw problemError(
      'record-damaged',
      { file: path, line: 1, reason: describeError(error) },
      { cause: error },
    )
  }
}

const toFileName = (name: string): string =>
  name.replace(/[^A-Za-z0-9.-]+/g, '-').replace(/^[.-]+|-+$/g, '') || 'x'

const createDirectory = async (path: string, reportedPath = path): Promise<void> => {
  try {
    await mkdir(path, { recursive: true, mode: 0o700 })
  } catch (error) {
    throw toRecordError(reportedPath, error)
  }
}

/** Creates a run directory (mode 0700) with its run.json. Throws record-not-written. */
export const createRun = async (directory: string, head: RunHead): Promise<void> => {
  await createDirectory(join(directory, 'faults'), directory)

  await writeJsonFile(join(directory, 'run.json'), head)
}

/** Records one fault. When `close` returns, everything is on disk. */
export interface FaultRecorder {
  directory: string
  operation: (operation: Operation) => void
  watchEvent: (event: WatchEvent) => void
  final: (state: FinalState) => Promise<void>
  hashes: (hashes: MemberHash[]) => Promise<void>
  timeline: (timeline: unknown) => Promise<void>
  close: () => Promise<void>
}

/** Opens the directory of one fault. Fault numbers start at 1. Throws record-not-written. */
export const recordFault = async (
  runDirectory: string,
  faultNumber: number,
  id: string,
): Promise<FaultRecorder> => {
  const directory = join(
    runDirectory,
    'faults',
    `${String(faultNumber).padStart(3, '0')}-${toFileName(id)}`,
  )
  await createDirectory(directory)

  const operations = await NdjsonWriter.open(join(directory, 'operations.ndjson'))
  const watch = await NdjsonWriter.open(join(directory, 'watch.ndjson'))

  const counts = { operations: 0, watches: 0 }
  const finalSources = new Set<string>()

  return {
    directory,
    operation: (operation) => {
      operations.write(operation)
      counts.operations++
    },
    watchEvent: (event) => {
      watch.write(event)
      counts.watches++
    },
    final: (state) => {
      const source = toFileName(state.source)
      finalSources.add(source)
      return writeJsonFile(join(directory, `final-${source}.json`), state)
    },
    hashes: (hashes) => writeJsonFile(join(directory, 'hashes.json'), hashes),
    timeline: (timeline) => writeJsonFile(join(directory, 'timeline.json'), timeline),
    close: async () => {
      const results = await Promise.allSettled([operations.close(), watch.close()])
      for (const result of results) if (result.status === 'rejected') throw result.reason

      const recorded: RecordCounts = { ...counts, finals: finalSources.size }
      await writeJsonFile(join(directory, 'counts.json'), recorded)
    },
  }
}

/**
 * Reads the head of a run and lists its faults in order. Throws no-recorded-run if there is no run,
 * record-version-unsupported for another version of the format.
 */
export const readRun = async (
  directory: string,
): Promise<{ head: RunHead; faults: RecordedFault[] }> => {
  const file = join(directory, 'run.json')
  const head = await readJsonFile<RunHead>(file)
  if (head === undefined) {
    throw problemError('no-recorded-run', { directory, reason: 'there is no run.json' })
  }
  if (head.v !== 1) {
    throw problemError('record-version-unsupported', { file, found: String(head.v), known: 1 })
  }

  const names = await readdir(join(directory, 'faults')).catch(fallBackTo([]))
  const faults = names
    .map((name) => /^(\d{3,})-(.+)$/.exec(name))
    .filter((match) => match !== null)
    .map((match) => ({
      n: Number(match[1]),
      id: match[2] ?? '',
      directory: join(directory, 'faults', match[0]),
    }))

  return { head, faults: faults.sort((a, b) => a.n - b.n) }
}

/** Names the files that lack records which the drill has written. */
const listGaps = async (
  directory: string,
  names: readonly string[],
  { operations, watches, finals }: History,
): Promise<string[]> => {
  const counts = await readJsonFile<RecordCounts>(join(directory, 'counts.json'))
  // Only an operation can have written the keys of a final state.
  const hasKeys = finals.some(({ items }) => Object.keys(items).length > 0)

  const describeGap = (name: string, found: number, expected = 0): string[] => {
    const path = join(directory, name)
    if (found >= expected) return []

    return [found === 0 && !names.includes(name) ? `${path} is missing` : `${path} is cut short`]
  }

  return [
    ...describeGap('operations.ndjson', operations.length, counts?.operations ?? Number(hasKeys)),
    ...describeGap('watch.ndjson', watches.length, counts?.watches),
    ...(finals.length < (counts?.finals ?? 0)
      ? [`a file final-*.json is missing in ${directory}`]
      : []),
  ]
}

/**
 * Reads the records of one fault. `notes` lists what is incomplete: its `gaps`, and the absence of a
 * final state. With a gap, a missing record can look like a lost write. Throws no-recorded-run or record-damaged.
 */
export const readHistory = async (
  directory: string,
): Promise<{ history: History; notes: string[]; gaps: string[] }> => {
  const names = await readdir(directory).catch((error: Error) => {
    throw problemError('no-recorded-run', { directory, reason: error.message }, { cause: error })
  })
  const operations = await readNdjson<Operation>(join(directory, 'operations.ndjson'))
  const watch = await readNdjson<WatchEvent>(join(directory, 'watch.ndjson'))

  const finalFiles = names.filter((name) => /^final-.+\.json$/.test(name)).sort()
  const finals: FinalState[] = []
  for (const name of finalFiles) {
    const state = await readJsonFile<FinalState>(join(directory, name))
    if (state) finals.push(state)
  }

  const hashes = (await readJsonFile<MemberHash[]>(join(directory, 'hashes.json'))) ?? []
  const history = { operations: operations.records, watches: watch.records, finals, hashes }

  const tornLines = [operations.torn, watch.torn].filter((note) => note !== undefined)
  const gaps = tornLines.length > 0 ? tornLines : await listGaps(directory, names, history)
  const notes = finals.length > 0 ? gaps : [...gaps, `${directory}: no final state was recorded`]

  return { history, notes, gaps }
}
