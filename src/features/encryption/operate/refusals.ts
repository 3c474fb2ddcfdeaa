import { join } from 'node:path'
import { controlPlanes } from '../../../model/cluster.js'
import { type Problem, problem } from '../../../model/problem.js'
import type { Context } from '../../../operate/change/context.js'
import { manifestOf } from '../../../steps/static-pods/files.js'
import { commandOf } from '../../../steps/static-pods/manifest.js'
import { encryptionFlag, encryptsSecrets, hasOwnEncryption } from '../../hardening/model.js'
import {
  type Encryption,
  encryptionConfigPath,
  encryptionName,
  parseEncryption,
  readEncryption,
  sharedKeysPath,
  sharedText,
  unencrypted,
} from '../render.js'

/** What a control plane has. */
export interface MachineKeys {
  machine: string
  address: string
  encryption: Encryption | undefined
  /** The configuration of its API server, if it is not quorate's. */
  foreign: string | undefined
}

/** Asks the control planes of this cluster that have responded. */
export const keysOnMachines = ({
  target: { cluster, fleet },
  baseline: { owners },
}: Context): Promise<MachineKeys[]> => {
  const members = controlPlanes(cluster).filter(
    ({ name }) => owners.get(name)?.authority !== undefined,
  )

  return Promise.all(
    members.map(async ({ name, address }) => {
      const [keys, manifest] = await Promise.all(
        [sharedKeysPath, manifestOf('kube-apiserver')].map((path) =>
          fleet.machine(name).read(path),
        ),
      )

      const paths = commandOf(manifest ?? '').flatMap((word) =>
        word.split(`--${encryptionFlag}=`).slice(1),
      )
      const encryption = keys ? parseEncryption(keys, sharedKeysPath, name) : undefined

      return {
        machine: name,
        address,
        encryption,
        foreign: paths.find((path) => path !== encryptionConfigPath),
      }
    }),
  )
}

const isAhead = (theirs: Encryption | undefined, own: Encryption): boolean =>
  theirs !== undefined &&
  (theirs.serial > own.serial ||
    (theirs.serial === own.serial && sharedText(theirs) !== sharedText(own)))

/** Reasons why applying the file would leave Secrets that no API server can read. */
export const validateEncryption = async (context: Context): Promise<Problem[]> => {
  const { cluster, state } = context.target
  const { files } = context.baseline
  const own = await readEncryption(state.pki)
  if (!own && ![cluster, ...files].some(encryptsSecrets)) return []

  const hasKeys = (own?.keys.length ?? 0) > 0
  const machines = await keysOnMachines(context)
  const [newest] = machines
    .filter(({ encryption }) => isAhead(encryption, own ?? unencrypted))
    .sort((a, b) => (b.encryption?.serial ?? 0) - (a.encryption?.serial ?? 0))
  const path = join(state.pki, encryptionName)

  if (newest) {
    return [
      problem(
        'encryption-keys-outdated',
        { address: newest.address, path },
        { machine: newest.machine },
      ),
    ]
  }

  if (!own && files.some(encryptsSecrets)) return [problem('encryption-keys-missing', { path })]
  if (hasOwnEncryption(cluster)) return hasKeys ? [problem('encryption-keys-in-use')] : []
  if (!hasKeys && !encryptsSecrets(cluster)) return []

  const other = machines.find(({ foreign }) => foreign)
  if (other) {
    return [problem('own-encryption-in-use', { where: `${other.foreign} on ${other.machine}` })]
  }

  // Control planes that do not run cannot be asked.
  return machines.length === 0 && files.some(hasOwnEncryption)
    ? [problem('own-encryption-in-use', { where: 'the last applied file' })]
    : []
}
