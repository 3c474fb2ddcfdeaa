// Collects the archive for a bug report: versions, the cluster file, check results, the journal and
// machine logs. The `filter` functions redact whatever is not known to be safe to share.

import { createReadStream } from 'node:fs'
import { readFile, stat } from 'node:fs/promises'
import { release } from 'node:os'
import { join } from 'node:path'
import { text as readText } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'
import { replaceFile } from '../../base/atomic-file.js'
import { inputLimits } from '../../base/input-limits.js'
import { readTextFile } from '../../base/text.js'
import { discardError } from '../../base/trace.js'
import { tarEnd, writeTarText } from '../../bundle/tar-write.js'
import { toYaml } from '../../config/to-yaml.js'
import type { PublicNames } from '../../log-filter/tokens.js'
import { guestScript } from '../../machine/guest-script.js'
import type { Cluster } from '../../model/cluster.js'
import { withLogins } from '../../model/condition.js'
import { packageVersion } from '../../package.js'
import type { Target } from '../access/cluster-target.js'
import { findRunningTarget, isPath } from '../access/find-target.js'
import { check } from '../commands/status.js'
import type { CommandOptions } from '../options.js'
import { getJournalPath, getStateRoot } from '../state/state.js'
import { filterClusterFile } from './cluster-file.js'
import { hideKnownSecrets, readKnownSecrets } from './known-secrets.js'
import { filterMachineLogs } from './machine-logs.js'
import { filterError, filterRecord } from './records.js'

export interface BugReport {
  path: string
  /** Names in the archive. */
  files: string[]
  /** What could not be collected, each with its reason. The archive has the same list. */
  missing: string[]
}

const maxJournalBytes = 2 * 2 ** 20
const maxLogLines = 300

/** Parses the complete lines at the end of the journal. */
const readLastEvents = async (path: string): Promise<unknown[]> => {
  const start = Math.max(0, (await stat(path)).size - maxJournalBytes)
  const tail = await readText(createReadStream(path, { start }))
  const firstCompleteLine = start > 0 ? 1 : 0
  const lines = tail.split('\n').slice(firstCompleteLine, -1)

  return lines.map((line) => {
    try {
      return JSON.parse(line)
    } catch (error) {
      discardError(error)
      // A power failure can leave a truncated line, which must not fail the whole journal.
      return line
    }
  })
}

const buildArchive = async (files: ReadonlyMap<string, string>): Promise<Buffer> => {
  const chunks: Buffer[] = []
  for (const [name, content] of files) {
    await writeTarText(async (chunk) => void chunks.push(chunk), `quorate-report/${name}`, content)
  }
  return gzipSync(Buffer.concat([...chunks, tarEnd()]))
}

/** A file of the archive. `read` returns filtered text, or undefined if there is no such file. */
interface ReportFile {
  name: string
  description: string
  read: () => Promise<string | undefined>
}

const formatJson = (value: unknown, indent = 0): string =>
  `${JSON.stringify(value, null, indent)}\n`

const listPublicNames = (cluster: Cluster | undefined): PublicNames =>
  new Set(cluster ? [cluster.name, ...cluster.machines.map((machine) => machine.name)] : [])

const formatVersions = (cluster: Cluster | undefined): string => {
  const computer = {
    node: process.versions.node,
    platform: `${process.platform}/${process.arch}`,
    kernel: release(),
  }

  return formatJson(
    { quorate: packageVersion, ...computer, kubernetes: cluster?.kubernetesVersion },
    2,
  )
}

const readClusterFile = async (
  file: string | undefined,
  cluster: Cluster | undefined,
): Promise<string | undefined> => {
  if (file !== undefined && isPath(file))
    return filterClusterFile(await readTextFile(file, inputLimits.clusterFileBytes))
  return cluster && filterClusterFile(toYaml(cluster))
}

/** The trace of --debug has no parameters, bodies or output, so it needs no filter. */
const readTrace = async (): Promise<string | undefined> => {
  try {
    return await readFile(join(getStateRoot(), 'debug.log'), 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return discardError(error)
    throw error
  }
}

const listClusterReportFiles = (
  file: string | undefined,
  { cluster, state, fleet }: Target,
  options: CommandOptions,
): ReportFile[] => {
  const names = listPublicNames(cluster)

  const readChecks = async (): Promise<string> =>
    formatJson(filterRecord(await check(file, options), names), 2)

  const readJournal = async (): Promise<string> => {
    const events = await readLastEvents(getJournalPath(cluster.name, state.providerName))
    return events.map((event) => formatJson(filterRecord(event, names))).join('')
  }

  const readLogs = async (machine: string): Promise<string> => {
    const script = guestScript('observe/logs.sh', { lines: maxLogLines })
    const { stdout } = await fleet
      .machine(machine)
      .sh(script, { timeoutMs: 60_000, signal: options.signal })

    return filterMachineLogs(stdout, names)
  }

  const { machines } = withLogins(cluster)
  return [
    { name: 'checks.json', description: 'the checks', read: readChecks },
    { name: 'journal.ndjson', description: 'the journal', read: readJournal },
    ...machines.map(({ name }) => ({
      name: `machines/${name}.log`,
      description: `the logs of ${name}`,
      read: () => readLogs(name),
    })),
  ]
}

/**
 * Writes an archive for a bug report to `path`, with only what is known to be safe. It is needed
 * when something is broken, so a part that cannot be collected is only listed. Changes nothing
 * else. Throws if the archive cannot be written.
 */
export const bugReport = async (
  file: string | undefined,
  path: string,
  options: CommandOptions,
): Promise<BugReport> => {
  const failures: { description: string; error: unknown }[] = []
  const tryCollect = <T>(description: string, work: Promise<T>): Promise<T | undefined> =>
    work.catch((error: unknown) => void failures.push({ description, error }))

  const target = await tryCollect('the cluster', findRunningTarget(file, options.emit))
  const cluster = target?.cluster

  const reportFiles: ReportFile[] = [
    { name: 'cluster.yaml', description: 'the file', read: () => readClusterFile(file, cluster) },
    { name: 'debug.log', description: 'the trace', read: readTrace },
    ...(target ? listClusterReportFiles(file, target, options) : []),
  ]

  const contents = await Promise.all(
    reportFiles.map((reportFile) => tryCollect(reportFile.description, reportFile.read())),
  )
  await target?.fleet.close()
  options.signal.throwIfAborted()

  const secrets = readKnownSecrets(cluster)
  const files = new Map([['versions.json', formatVersions(cluster)]])
  for (const [index, reportFile] of reportFiles.entries()) {
    const content = contents[index]
    if (content !== undefined) files.set(reportFile.name, hideKnownSecrets(content, secrets))
  }

  const names = listPublicNames(cluster)
  const missing = failures.map(
    ({ description, error }) =>
      `${description}: ${hideKnownSecrets(filterError(error, names), secrets)}`,
  )
  if (missing.length > 0) files.set('missing.txt', `${missing.join('\n')}\n`)

  await replaceFile(path, await buildArchive(files))
  return { path, files: [...files.keys()], missing }
}
