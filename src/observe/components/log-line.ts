// Turns a line of a component's log into what may be shown, and what it says about the cause.

import { filterLog } from '../../log-filter/log.js'
import type { PublicNames } from '../../log-filter/tokens.js'
import type { Cluster } from '../../model/cluster.js'
import { findKernelLimit, type KernelLimit } from './kernel-limits.js'

/** What a line complains about. With `dependency`, the component may recover by itself. */
export type LogTopic =
  | 'limit'
  | 'space'
  | 'host'
  | 'port'
  | 'credentials'
  | 'image'
  | 'dependency'
  | 'data'
  | 'panic'
  | 'other'

export interface LogLine {
  /** Without secrets, and without the time, so that equal errors have equal texts. */
  text: string
  topic: LogTopic
  /** Present if the topic is `limit`. */
  limit?: KernelLimit
  /** The paths in the line. They are not filtered, so they are only for comparisons. */
  paths: readonly string[]
}

/** The first match counts. These are errors of the kernel and of libraries that components share. */
const topics: readonly [LogTopic, RegExp][] = [
  ['space', /no space left|disk quota exceeded/i],
  [
    'host',
    /read-only file system|input\/output error|cannot allocate|out of memory|permission denied/i,
  ],
  ['port', /address already in use/i],
  [
    'other',
    /flag provided|unknown flag|invalid (value|argument) "|feature.?gate|failed to (verify flags|validate)|TOML|: yaml: /i,
  ],
  ['image', /ErrImage|ImagePull|failed to (get sandbox|pull) image/i],
  ['credentials', /certificate|private key|\bPEM\b|x509/i],
  [
    'dependency',
    /connection re(fused|set)|deadline exceeded|timed out|i\/o timeout|no route to host|leader ?election|PostStartHook|is reserved for|code = Unavailable/i,
  ],
  [
    'data',
    /\bcorrupt(ed|ion)?\b(?!-)|checksum|\bcrc\b|\bcheckpoint\b(?!-)|invalid database|\bb?bolt|freelist|\bpages?\b|\bwal(pb)?\b(?!-)|\braft\b|snapshot\b(?!-)|already been bootstrapped|cannot fetch cluster info/i,
  ],
  ['panic', /^panic|^fatal error|"level":"panic"|proto:/],
]

const maxLength = 400

const klogHeader = /^[IWEF]\d{4} [\d:.]+ +\d+ \S+\] /
const irrelevantField = /\b(?:level|ts|time|caller|logger|stacktrace)="[^"]*" ?/g

const findPaths = (text: string): string[] => text.match(/(?<![\w:/])\/[\w./+-]*\w/g) ?? []

/** Machine names, and the files that flags in the cluster file name. */
export const listPublicNames = ({ machines, extraArgs, etcd }: Cluster): PublicNames => {
  const flags = JSON.stringify([extraArgs, etcd.extraArgs])
  const paths = flags.match(/(?<=(?:file|config|dir|path)":")\/[\w./-]+(?=")/g) ?? []

  return new Set([...machines.map(({ name }) => name), ...paths])
}

export const parseLogLine = (line: string, names: PublicNames): LogLine => {
  // The filter would hide a position in a file, as haproxy and CoreDNS write it.
  const message = line
    .replace(/\p{Cc}/gu, ' ')
    .replace(/^(\[ALERT\]) +\(\d+\) :/, '$1')
    .replace(/\[(\/etc\/[\w./-]+):(\d+)\]/, '$1 line $2')
    .replace(/^(\/etc\/[\w./-]+):(\d+)/, '$1 line $2')
  const filtered = filterLog(message, names).replace(klogHeader, '').replace(irrelevantField, '')

  const withoutStack = message.replace(/"stacktrace":.*/, '')
  const parsed = { text: filtered.trim().slice(0, maxLength), paths: findPaths(withoutStack) }

  const limit = findKernelLimit(withoutStack)
  if (limit) return { ...parsed, topic: 'limit', limit }

  const [topic = 'other'] = topics.find(([, pattern]) => pattern.test(withoutStack)) ?? []
  return { ...parsed, topic }
}
