import { createReadStream } from 'node:fs'
import { readFile, stat } from 'node:fs/promises'
import { release } from 'node:os'
import { text as textOf } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'
import { stringify } from 'yaml'
import { replaceFile } from '../../base/atomic-file.js'
import { tarEnd, tarText } from '../../bundle/tar-write.js'
import { guestScript } from '../../machine/guest-script.js'
import { withLogins } from '../../model/condition.js'
import { errorText } from '../../model/error-text.js'
import { packageVersion } from '../../package.js'
import type { Target } from '../access/place.js'
import { findRunning, isPath } from '../access/target.js'
import { check } from '../commands/status.js'
import type { VerbOptions } from '../options.js'
import { journalOf } from '../state/state.js'
import { redactor, secretsOf, withoutFreeValues } from './redact.js'

export interface BugReport {
  path: string
  /** Names in the archive. */
  files: string[]
  /** What could not be collected, each with its reason. The archive has the same list. */
  missing: string[]
}

const journalBytes = 2 * 2 ** 20
const logLines = 300

/** The whole lines at the end of the journal, each as a value. */
const lastEvents = async (path: string): Promise<unknown[]> => {
  const start = Math.max(0, (await stat(path)).size - journalBytes)
  const lines = (await textOf(createReadStream(path, { start }))).split('\n').slice(start > 0 ? 1 : 0, -1)
  return lines.map((line) => {
    try {
      return JSON.parse(line)
    } catch {
      // A line that a power failure has cut.
      return line
    }
  })
}

const archiveOf = async (files: ReadonlyMap<string, string>): Promise<Buffer> => {
  const chunks: Buffer[] = []
  for (const [name, content] of files) await tarText(async (chunk) => void chunks.push(chunk), `quorate-report/${name}`, content)
  return gzipSync(Buffer.concat([...chunks, tarEnd()]))
}

const logsOf = async ({ fleet }: Target, machine: string, signal: AbortSignal): Promise<string> =>
  (await fleet.machine(machine).sh(guestScript('observe/logs.sh', { lines: logLines }), { timeoutMs: 60_000, signal })).stdout

/**
 * Writes an archive for a bug report to `path`. It is needed when something is broken, so a part that cannot be collected is only listed. Changes
 * nothing else. Throws if the archive cannot be written.
 */
export const bugReport = async (file: string | undefined, path: string, options: VerbOptions): Promise<BugReport> => {
  const missing: string[] = []
  const attempt = <T>(what: string, work: Promise<T>): Promise<T | undefined> =>
    work.catch((error: unknown) => void missing.push(`${what}: ${errorText(error)}`))
  const target = await attempt('the cluster', findRunning(file, options.emit))
  const source =
    file !== undefined && isPath(file) ? await attempt('the file', readFile(file, 'utf8')) : target && stringify(target.cluster)
  const clusterFile = withoutFreeValues(source ?? '')
  const hide = redactor([...secretsOf(target?.cluster), ...clusterFile.secrets])
  const json = (value: unknown, indent = 0): string =>
    `${JSON.stringify(value, (_, one: unknown) => (typeof one === 'string' ? hide(one) : one), indent)}\n`

  const computer = { node: process.versions.node, platform: `${process.platform}/${process.arch}`, kernel: release() }
  const files = new Map([
    ['versions.json', json({ quorate: packageVersion, ...computer, kubernetes: target?.cluster.kubernetesVersion }, 2)],
  ])
  if (source !== undefined) files.set('cluster.yaml', hide(clusterFile.text))
  if (target) {
    const names = withLogins(target.cluster).machines.map(({ name }) => name)
    const [checks, events, ...logs] = await Promise.all([
      attempt('the checks', check(file, options)),
      attempt('the journal', lastEvents(journalOf(target.cluster.name, target.state.place))),
      ...names.map((name) => attempt(`the logs of ${name}`, logsOf(target, name, options.signal))),
    ]).finally(() => target.fleet.close())
    if (checks) files.set('checks.json', json(checks, 2))
    if (events) files.set('journal.ndjson', events.map((event) => json(event)).join(''))
    for (const [i, log] of logs.entries()) if (log !== undefined) files.set(`machines/${names[i]}.log`, hide(log))
  }
  options.signal.throwIfAborted()
  if (missing.length > 0) files.set('missing.txt', `${hide(missing.join('\n'))}\n`)
  await replaceFile(path, await archiveOf(files))
  return { path, files: [...files.keys()], missing: missing.map(hide) }
}
