// Compares the local Secret encryption keys with those on the control plane machines, and refuses a
// change that would make Secrets unreadable.

import { join } from 'node:path'
import { controlPlanes } from '../../../model/cluster.js'
import { type Problem, problem } from '../../../model/problem.js'
import type { ChangeContext } from '../../../operate/change/context.js'
import { getStaticPodPath } from '../../../steps/static-pods/files.js'
import { getManifestCommand } from '../../../steps/static-pods/manifest.js'
import { encryptionFlag, encryptsSecrets, hasUserEncryption } from '../model.js'
import {
  type EncryptionState,
  encryptionConfigPath,
  encryptionKeysFileName,
  parseEncryption,
  readEncryption,
  serializeSharedKeys,
  sharedKeysPath,
  unencrypted,
} from '../render.js'

/** The encryption state of a control plane machine. */
export interface MachineKeys {
  machine: string
  address: string
  encryption: EncryptionState | undefined
  /** The path of its API server's encryption configuration, if that is not quorate's. */
  foreign: string | undefined
}

/** Reads the encryption state from this cluster's reachable control plane machines. */
export const readMachineKeys = ({
  target: { cluster, fleet },
  baseline: { owners: hostIdentities },
}: ChangeContext): Promise<MachineKeys[]> => {
  const members = controlPlanes(cluster).filter(
    ({ name }) => hostIdentities.get(name)?.caDigest !== undefined,
  )

  return Promise.all(
    members.map(async ({ name, address }) => {
      const [keys, manifest] = await Promise.all(
        [sharedKeysPath, getStaticPodPath('kube-apiserver')].map((path) =>
          fleet.machine(name).read(path),
        ),
      )

      const paths = getManifestCommand(manifest ?? '').flatMap((argument) =>
        argument.split(`--${encryptionFlag}=`).slice(1),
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

/** Whether a machine has a newer key state than this computer, or a conflicting one. */
const isAhead = (
  remoteState: EncryptionState | undefined,
  localState: EncryptionState,
): boolean => {
  if (remoteState === undefined) return false
  if (remoteState.serial !== localState.serial) return remoteState.serial > localState.serial

  return serializeSharedKeys(remoteState) !== serializeSharedKeys(localState)
}

/** Reasons why applying the file would leave Secrets that no API server can read. */
export const validateEncryption = async (context: ChangeContext): Promise<Problem[]> => {
  const { cluster, state } = context.target
  const { files: recordedSpecs } = context.baseline
  const localState = await readEncryption(state.pki)
  if (!localState && ![cluster, ...recordedSpecs].some(encryptsSecrets)) return []

  const hasKeys = (localState?.keys.length ?? 0) > 0
  const machines = await readMachineKeys(context)
  const [newest] = machines
    .filter(({ encryption }) => isAhead(encryption, localState ?? unencrypted))
    .sort((a, b) => (b.encryption?.serial ?? 0) - (a.encryption?.serial ?? 0))
  const path = join(state.pki, encryptionKeysFileName)

  if (newest) {
    return [
      problem(
        'encryption-keys-outdated',
        { address: newest.address, path },
        { machine: newest.machine },
      ),
    ]
  }

  if (!localState && recordedSpecs.some(encryptsSecrets)) {
    return [problem('encryption-keys-missing', { path })]
  }
  if (hasUserEncryption(cluster)) return hasKeys ? [problem('encryption-keys-in-use')] : []
  if (!hasKeys && !encryptsSecrets(cluster)) return []

  const foreignMachine = machines.find(({ foreign }) => foreign)
  if (foreignMachine) {
    return [
      problem('own-encryption-in-use', {
        where: `${foreignMachine.foreign} on ${foreignMachine.machine}`,
      }),
    ]
  }

  // Stopped control plane machines cannot be queried, so the recorded files decide.
  return machines.length === 0 && recordedSpecs.some(hasUserEncryption)
    ? [problem('own-encryption-in-use', { where: 'the last applied file' })]
    : []
}
