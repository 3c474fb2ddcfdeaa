// Implements `quorate metrics config`.

import { existsSync } from 'node:fs'
import { mkdir, readFile } from 'node:fs/promises'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { replaceFile } from '../../base/atomic-file.js'
import { describeError } from '../../base/describe-error.js'
import type { Secret } from '../../client/kubernetes-config.js'
import { problemError } from '../../model/problem.js'
import { findRunningTarget, withSession } from '../../operate/access/find-target.js'
import type { Session } from '../../operate/access/session.js'
import type { CommandOptions } from '../../operate/options.js'
import { packageFile } from '../../package.js'
import { hasMetrics, metricsAccount, metricsNamespace } from './model.js'
import {
  generatedFileHeader,
  type MonitoringFile,
  type MonitoringOptions,
  monitoringFiles,
} from './monitoring/files.js'

export interface MetricsConfigRequest {
  /** The directory to write. */
  out: string
  /** HOST:PORT of `quorate exporter`. */
  exporter?: string | undefined
  /** Where docs/reference/codes.md is published. Default: the file on this computer. */
  runbookUrl?: string | undefined
}

export interface MetricsConfig {
  cluster: string
  folder: string
  files: { name: string; about: string }[]
}

const usageError = (message: string, hint: string): Error =>
  problemError('invalid-usage', { command: 'metrics config', what: message, remedy: hint })

const resolveRunbookUrl = (url: string | undefined): string => {
  if (url === undefined) return pathToFileURL(packageFile('docs/reference/codes.md')).href
  // Braces are rejected, because Prometheus would evaluate them as a template.
  if (/^https?:\/\/[^\s#{}]+$/.test(url)) return url

  throw usageError(
    `--runbook-url ${url} is not the address of a page`,
    'give an http:// or https:// address without # and braces',
  )
}

const isHostPort = (address: string): boolean =>
  /^([\w.-]+|\[[\da-f:]+\]):\d+$/i.test(address) && URL.canParse(`http://${address}`)

const readScrapeCredentials = async ({
  cluster,
  connections,
}: Session): Promise<MonitoringOptions['login']> => {
  if (!connections) throw problemError('cluster-not-built', { cluster: cluster.name })

  const path = `/api/v1/namespaces/${metricsNamespace}/secrets/${metricsAccount}`
  const secret = await connections.anyServer.request((client, signal) =>
    client.find<Secret>(path, { signal }),
  )
  const [token, ca] = ['token', 'ca.crt'].map((key) =>
    Buffer.from(secret?.data?.[key] ?? '', 'base64').toString(),
  )
  if (!token || !ca) throw problemError('metrics-token-missing', { cluster: cluster.name })

  return { token, ca }
}

/**
 * Protects a prometheus.yml that quorate did not write, which may configure a Prometheus with other
 * targets. The other files have "quorate" in their names.
 */
const refuseUnmanagedFile = async (file: string): Promise<void> => {
  if (existsSync(file) && !(await readFile(file, 'utf8')).startsWith(generatedFileHeader)) {
    throw problemError('prometheus-config-exists', { file })
  }
}

const writeFiles = async (directory: string, files: readonly MonitoringFile[]): Promise<void> => {
  try {
    await mkdir(directory, { recursive: true })
    for (const { name, content, mode } of files) {
      await replaceFile(join(directory, name), content, { mode })
    }
  } catch (cause) {
    throw problemError(
      'file-access-failed',
      { file: directory, reason: describeError(cause) },
      { cause },
    )
  }
}

/**
 * Writes the files for Prometheus and Grafana. Throws metrics-not-enabled, metrics-token-missing,
 * prometheus-config-exists.
 */
export const metricsConfig = async (
  file: string | undefined,
  request: MetricsConfigRequest,
  options: CommandOptions,
): Promise<MetricsConfig> => {
  const { exporter } = request
  const runbookUrl = resolveRunbookUrl(request.runbookUrl)
  if (exporter !== undefined && !isHostPort(exporter)) {
    throw usageError(
      `--exporter ${exporter} is not HOST:PORT`,
      'give the address that quorate exporter prints, without http:// and /metrics',
    )
  }

  const target = await findRunningTarget(file, options.emit)
  const { cluster } = target
  if (!hasMetrics(cluster) && exporter === undefined) {
    throw problemError('metrics-not-enabled', { cluster: cluster.name })
  }

  const directory = resolve(request.out)
  await refuseUnmanagedFile(join(directory, 'prometheus.yml'))

  const login = hasMetrics(cluster)
    ? await withSession(target, options, readScrapeCredentials)
    : undefined
  const files = monitoringFiles(cluster, { runbookUrl, exporter, login })
  await writeFiles(directory, files)
  return {
    cluster: cluster.name,
    folder: directory,
    files: files.map(({ name, about }) => ({ name, about })),
  }
}
