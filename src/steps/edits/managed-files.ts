import { sha256 } from '../../base/sha256.js'
import type { ManagedFile } from '../../model/managed-file.js'
import type { MachineFacts } from '../../model/observed.js'
import { identityPath } from '../../render/identity.js'
import { kubeletConfigPath, kubeletFields } from '../../render/worker-kubelet.js'
import type { StepContext } from '../context.js'
import { ownersFiles } from '../replaced-files.js'
import { lostSettings } from '../static-pods/manifest.js'
import { type Comparison, compare, type Versions } from './compare.js'
import { readVersions, recordPath } from './last-written.js'

/**
 * Machines renew their certificates themselves, so another content is no edit. quorate keeps no
 * second copy of a key.
 */
export const isCredential = ({ path, content, isSecret = false }: ManagedFile): boolean =>
  isSecret || path === identityPath || /^-----BEGIN |^ *client-key-data: /m.test(String(content))

/** A file that is not as wanted. `live` and `written` are absent for credentials. */
export type DifferentFile = Comparison & Omit<Versions, 'desired'> & { file: ManagedFile }

/** Decides about each file of a machine that is not as wanted. Reads only those. */
export const differentFiles = (
  ctx: StepContext,
  facts: MachineFacts,
  files: readonly ManagedFile[],
): Promise<DifferentFile[]> => {
  const differs = files.filter(({ path, content }) => facts.files[path] !== sha256(content))
  const owners = ownersFiles(differs, facts)

  const decide = async (file: ManagedFile): Promise<DifferentFile> => {
    const { path } = file
    const exists = facts.files[path] !== undefined
    if (!exists || !facts.reachable || isCredential(file)) {
      return {
        file,
        action: 'write',
        setAside: false,
        difference: { of: path, action: exists ? 'update' : 'create', lines: [] },
      }
    }

    const versions = await readVersions(ctx.fleet.machine(facts.machine), path)
    const { edit, ...compared } = compare(
      path,
      { ...versions, desired: String(file.content) },
      { overwrite: ctx.overwrite, field: kubeletFields[path] },
    )

    // An edit is not lost if the cluster file now has the same settings.
    const isExpressed =
      path === kubeletConfigPath &&
      edit?.kept === false &&
      lostSettings(versions.written ?? '', versions.live ?? '', String(file.content)).length === 0
    const found = edit && !isExpressed ? { ...compared, edit } : compared

    // What a machine had before quorate stays next to the new file, or in the record of the host
    // (guest/install/remember-host.sh).
    const predates =
      versions.written === undefined &&
      (owners.includes(path) || facts.files[identityPath] === undefined)

    // In the plan for a later part of a change, the facts describe the machine after the earlier
    // part.
    return {
      file,
      ...versions,
      ...found,
      action: found.action === 'keep' ? 'keep' : 'write',
      setAside: found.setAside && !predates,
    }
  }

  return Promise.all(differs.map(decide))
}

/**
 * Whether an earlier version of quorate or an interrupted run has left a file without its record.
 */
export const lacksRecords = (
  { files: digests }: MachineFacts,
  files: readonly ManagedFile[],
): boolean =>
  files.some(
    (file) => !isCredential(file) && digests[recordPath(file.path)] !== sha256(file.content),
  )
