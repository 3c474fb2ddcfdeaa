import { lifetimes } from '../../config/lifetimes.js'
import type { Cluster } from '../../model/cluster.js'
import type { Due } from '../../model/snapshot.js'
import type { BackupFacts, CertificateFileFacts } from '../../observe/live.js'
import type { SetAside } from '../../observe/set-aside.js'
import type { Facts } from './facts.js'

const hourMs = 3_600_000
const dayMs = 24 * hourMs
/** Time that the clock of a control plane may be ahead, as for the check backup/recent. */
const toleranceMs = 600_000

export interface Records {
  /** Undefined = not seen yet. */
  drill?: { lastMs: number | undefined }
  setAside?: readonly SetAside[]
}

const expiries = (
  cluster: Cluster,
  files: readonly CertificateFileFacts[],
  file: string,
  nowMs: number,
): Due[] =>
  (['certificate', 'authority'] as const).flatMap((kind) => {
    // With kubeadm's defaults, nobody verifies or renews the certificate of kubelet.
    const own = files.filter(
      (candidate) =>
        candidate.isAuthority === (kind === 'authority') &&
        !(cluster.observed && candidate.path.endsWith('/kubelet.crt')),
    )

    const [first] = own.sort((a, b) => a.notAfterMs - b.notAfterMs)
    if (!first) return []

    const soon =
      first.notAfterMs - nowMs <
      (kind === 'authority' ? lifetimes.warnAuthorityMs : lifetimes.renewMs)
    const command = cluster.observed ? {} : { command: `quorate certs renew${file}` }

    return [
      {
        kind,
        what: `${first.path} on ${first.machine}`,
        dueMs: first.notAfterMs,
        soon,
        ...command,
      },
    ]
  })

const backupsDue = (
  { backup }: Cluster,
  all: readonly BackupFacts[],
  file: string,
  nowMs: number,
): Due[] => {
  const seen = all.filter(({ sinceMs }) => sinceMs !== undefined)
  if (!backup || seen.length === 0) return []

  const latest = (field: 'sinceMs' | 'newestMs' | 'provenMs'): number =>
    Math.max(0, ...seen.map((one) => one[field] ?? 0).filter((ms) => ms <= nowMs + toleranceMs))

  const [newestMs, provenMs] = [latest('newestMs'), latest('provenMs')]
  const dueMs = (newestMs || latest('sinceMs')) + backup.everyHours * hourMs

  // The control planes look once an hour whether a backup is due.
  const soon = nowMs > dueMs + hourMs || seen.some(({ outcome = 'ok' }) => outcome !== 'ok')
  return [
    {
      kind: 'backup',
      what: `backup to ${backup.folder}`,
      ...(newestMs ? { lastMs: newestMs } : {}),
      dueMs,
      soon,
      command: `quorate backup create${file}`,
    },
    {
      kind: 'proof',
      what: 'test restore of a backup',
      ...(provenMs ? { lastMs: provenMs } : {}),
      soon: newestMs > 0 && provenMs === 0,
      command: 'quorate backup verify --restore BACKUP',
    },
  ]
}

/**
 * What expires or is expected. `file` is the argument for commands, with a space before it, or
 * empty.
 */
export const dueOf = (
  cluster: Cluster,
  facts: Facts,
  { drill, setAside = [] }: Records,
  file: string,
  nowMs: number,
): Due[] => {
  const due = [
    ...expiries(
      cluster,
      facts['certificate-files']?.last?.sight.certificateFiles ?? [],
      file,
      nowMs,
    ),
    ...backupsDue(cluster, facts.backups?.last?.sight.backups ?? [], file, nowMs),
  ]

  if (drill) {
    const last = drill.lastMs === undefined ? {} : { lastMs: drill.lastMs }
    due.push({
      kind: 'drill',
      what: 'drill from this computer',
      ...last,
      soon: false,
      command: `quorate drill${file} --quick`,
    })
  }

  // A host's own files stay until it leaves the cluster.
  const kept = setAside.filter(({ kind }) => kind !== 'original')
  if (kept.length > 0) {
    const lastMs = Math.min(...kept.map(({ since }) => Date.parse(since)))
    const what = `${Math.ceil(kept.reduce((sum, one) => sum + one.sizeBytes, 0) / 2 ** 20)} MiB of data and files set aside`
    due.push({
      kind: 'set-aside',
      what,
      lastMs,
      soon: nowMs - lastMs > 30 * dayMs,
      command: `quorate set-aside list${file}`,
    })
  }

  return due
}
