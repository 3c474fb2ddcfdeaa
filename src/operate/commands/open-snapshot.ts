import { stat } from 'node:fs/promises'
import { basename, dirname, resolve } from 'node:path'
import { appliedName, casDir, snapshotName } from '../../backup/manifest.js'
import { copyRawSnapshot, examineSnapshot } from '../../backup/raw-snapshot.js'
import type { LocalSnapshot } from '../../backup/scratch-etcd.js'
import type { Unpacked } from '../../backup/unpack.js'
import { discardError } from '../../base/trace.js'
import { knownKeys } from '../../features/encryption/pki.js'
import {
  encryptionName,
  plain,
  readEncryption,
  sharedText,
  unencrypted,
} from '../../features/encryption/render.js'
import type { WithWorkplace } from '../../machine/workplace.js'
import { problem, problemError } from '../../model/problem.js'
import { packageVersion } from '../../package.js'
import { casExist, crossSignedName, exportCAs } from '../../pki/authorities.js'
import { isSuccessor } from '../../pki/rotation.js'
import { caDigest } from '../../render/identity.js'
import { type Target, targetOf } from '../access/place.js'
import { findTarget } from '../access/target.js'
import type { ApplyOptions, CommandOptions } from '../options.js'
import { bundlesOf } from '../reconcile/install/bundles-by-architecture.js'
import { readApplied, readIntended } from '../state/applied.js'
import { stateOf } from '../state/state.js'

export type SnapshotOptions = CommandOptions & Partial<Pick<ApplyOptions, 'source'>>

/** A snapshot on this computer, with the etcd that the cluster will run. */
export const localSnapshot = (
  { name, snapshotPath }: { name: string; snapshotPath: string },
  target: Target,
  { emit, signal, source = 'auto' }: SnapshotOptions,
): LocalSnapshot => {
  const withWorkplace: WithWorkplace = async (work) => {
    // It has its own connections, because the command may not have opened its session yet.
    const own = target.provider.isLocal ? target : targetOf(target.cluster, target.state.place)
    try {
      return await (await bundlesOf(own, { emit, signal, source }).workplace())(work)
    } finally {
      if (own !== target) await own.fleet.close()
    }
  }

  return { name, path: snapshotPath, withWorkplace, signal }
}

/**
 * The cluster of the file, or that in whose state directory the snapshot is. Throws
 * snapshot-needs-cluster.
 */
export const targetOfSnapshot = async (
  from: string,
  file: string | undefined,
  emit: CommandOptions['emit'],
): Promise<Target> => {
  if (file !== undefined) return findTarget(file, emit)

  const dir = dirname(dirname(resolve(from)))
  const places = [
    [basename(dir), 'hosts'],
    [basename(dirname(dir)), 'lab'],
  ] as const
  const [name, place] =
    places.find(
      ([name, place]) => /^[a-z0-9-]+$/.test(name) && resolve(stateOf(name, place).dir) === dir,
    ) ?? []
  if (name === undefined) throw problemError('snapshot-needs-cluster', { name: from })

  return findTarget(name, emit, place)
}

/** The file of a backup with the keys of these Secrets. Throws snapshot-key-unknown. */
const secretKeysFor = async (
  forms: string[],
  dir: string,
  name: string,
): Promise<Record<string, string>> => {
  const keys = knownKeys((await readEncryption(dir)) ?? unencrypted).filter((key) =>
    forms.includes(key.name),
  )
  const unknown = forms.find((form) => form !== plain && !keys.some((key) => key.name === form))
  if (unknown) throw problemError('snapshot-key-unknown', { name, key: unknown })

  const text = sharedText({ serial: 0, forms, keys })
  return text ? { [encryptionName]: text } : {}
}

/**
 * Copies a raw snapshot of etcd, and completes it with the keys of this computer to what a backup
 * contains. Throws snapshot-needs-keys, snapshot-of-another-cluster, snapshot-unreadable and
 * backup-damaged.
 */
export const unpackSnapshot = async (
  content: AsyncIterable<Uint8Array>,
  file: { from: string; name: string; snapshotPath: string },
  target: Target,
  options: SnapshotOptions,
): Promise<Unpacked> => {
  const { name } = file
  const { cluster, state } = target
  const applied = (await readApplied(state)) ?? (await readIntended(state))
  if (!applied || !(await casExist(state.pki))) {
    throw problemError('snapshot-needs-keys', { name, cluster: cluster.name })
  }

  const cas = await exportCAs(state.pki)
  const own = cas['ca.crt'] ?? ''
  const copied = await copyRawSnapshot(content, name, file.snapshotPath)
  const { revision, objects, etcd, at, kubernetes, authority, forms } = await examineSnapshot(
    localSnapshot(file, target, options),
  )
  const names = { name, cluster: cluster.name }

  if (authority === undefined) {
    options.emit({
      type: 'warned',
      problem: problem('snapshot-not-identified', names, { severity: 'warning' }),
    })
  } else if (!isSuccessor(own, cas[crossSignedName] ?? '', authority)) {
    throw problemError('snapshot-of-another-cluster', names)
  }

  const writtenAt = (): Promise<string> =>
    stat(file.from).then(
      ({ mtime }) => mtime.toISOString(),
      (error: unknown) => {
        discardError(error)
        return new Date(0).toISOString()
      },
    )

  return {
    manifest: {
      v: 1,
      cluster: cluster.name,
      authority: caDigest(own),
      at: at ?? (await writtenAt()),
      place: state.place,
      versions: {
        quorate: packageVersion,
        kubernetes: kubernetes ?? applied.cluster.kubernetesVersion,
        etcd,
      },
      etcd: { revision, objects, hash: '', compactRevision: 0, machine: '' },
      files: { [snapshotName]: copied },
    },
    texts: {
      [appliedName]: JSON.stringify(applied),
      ...(await secretKeysFor(forms, state.pki, name)),
      ...Object.fromEntries(Object.entries(cas).map(([path, text]) => [casDir + path, text])),
    },
  }
}
