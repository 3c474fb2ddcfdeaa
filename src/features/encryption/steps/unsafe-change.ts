// Refuses a change to the user's own EncryptionConfiguration if an API server could not read stored
// objects during or after the rolling restart. A "cipher" is a provider with one key.

import { fallBackTo } from '../../../base/trace.js'
import { readMemberListWithin } from '../../../etcd/members.js'
import type { Machine } from '../../../machine/machine.js'
import { controlPlanes } from '../../../model/cluster.js'
import { type Problem, problem } from '../../../model/problem.js'
import { mergeComponentParts } from '../../../render/control-plane-parts.js'
import { filesVolume } from '../../../render/kubeadm.js'
import { partPath, partsDir } from '../../../render/part.js'
import type { StepContext } from '../../../steps/context.js'
import { getStaticPodPath } from '../../../steps/static-pods/files.js'
import { getManifestCommand, getManifestHostPath } from '../../../steps/static-pods/manifest.js'
import {
  type EncryptionResources,
  findMissingCiphers,
  findObjectUsingCipher,
  parseEncryptionResources,
} from '../etcd.js'
import { encryptionFlag } from '../model.js'

export const userEncryptionConfigPath = partPath(encryptionFlag)

interface RunningConfig {
  path?: string | undefined
  text?: string | undefined
}

/** The encryption configuration of a machine's API server. Undefined without an API server. */
const readRunningConfig = async (machine: Machine): Promise<RunningConfig | undefined> => {
  const manifest = await machine.read(getStaticPodPath('kube-apiserver'))
  if (manifest === undefined) return undefined

  const flag = `--${encryptionFlag}=`
  const path = getManifestCommand(manifest)
    .findLast((argument) => argument.startsWith(flag))
    ?.slice(flag.length)
  if (!path) return {}

  const hostDir = getManifestHostPath(manifest, filesVolume) ?? partsDir
  const text = await machine.read(path.replace(`${partsDir}/`, `${hostDir}/`))
  return { path, text }
}

const unsafeChange = (reason: string, hint: string): Problem =>
  problem('encryption-change-unsafe', { reason, next: hint })

const validateTransition = async (
  ctx: StepContext,
  running: EncryptionResources,
  desired: EncryptionResources,
): Promise<Problem | undefined> => {
  const droppedCiphers = findMissingCiphers(running, desired)
  const droppedWriter = droppedCiphers.find(({ writes }) => writes)
  if (droppedWriter) {
    return unsafeChange(
      `API servers could not read the ${droppedWriter.resource} that they now write with ${droppedWriter.cipher}`,
      `keep ${droppedWriter.cipher} unchanged in the list, until another provider is first and all objects are written again`,
    )
  }

  const prematureWriter =
    controlPlanes(ctx.cluster).length > 1 &&
    findMissingCiphers(desired, running).find(({ writes }) => writes)
  if (prematureWriter) {
    return unsafeChange(
      `the first API server would write ${prematureWriter.resource} with ${prematureWriter.cipher}, which the others cannot read yet`,
      `first apply a configuration with ${prematureWriter.cipher} after the present provider, then move it to the first place`,
    )
  }

  if (droppedCiphers.length === 0) return undefined

  const client = (await readMemberListWithin(ctx, 5000))?.client
  if (!client) {
    return unsafeChange(
      `${droppedCiphers[0]?.cipher} is missing, and etcd cannot be queried to see whether objects need it`,
      'keep it in the list until etcd has a quorum',
    )
  }

  const prefix =
    mergeComponentParts(ctx.cluster, 'apiServer').flags['etcd-prefix'] ??
    ctx.cluster.etcd.external?.prefix ??
    '/registry'

  for (const droppedCipher of droppedCiphers) {
    const key = await findObjectUsingCipher(
      client,
      `/${prefix.replace(/^\/|\/$/g, '')}`,
      droppedCipher,
    )
    if (key) {
      return unsafeChange(
        `API servers could not read ${key}, which is stored with ${droppedCipher.cipher}`,
        `keep ${droppedCipher.cipher} in the list, or first write all ${droppedCipher.resource} again with kubectl replace`,
      )
    }
  }

  return undefined
}

/**
 * Why the API server of this machine must not start with the encryption configuration of
 * `controlPlane.files`, or without it. Compares with all running API servers, because they share
 * the data.
 */
export const validateEncryptionChange = async (
  ctx: StepContext,
  machine: string,
): Promise<Problem | undefined> => {
  if (!(await ctx.inService())) return undefined

  const path = mergeComponentParts(ctx.cluster, 'apiServer').flags[encryptionFlag]
  const machineFacts = await Promise.all(
    controlPlanes(ctx.cluster).map(({ name }) =>
      ctx.facts(name).then((facts) => ({ ...facts, name }), fallBackTo(undefined)),
    ),
  )

  const reachableMachines = machineFacts.flatMap((facts) => (facts?.reachable ? [facts] : []))
  if (
    path !== userEncryptionConfigPath &&
    !reachableMachines.some(({ files }) => files[userEncryptionConfigPath] !== undefined)
  ) {
    return undefined
  }

  const desired = await ctx.desired(machine)
  if (!desired) return undefined

  const configs = await Promise.all(
    reachableMachines.map(({ name }) => readRunningConfig(ctx.fleet.machine(name))),
  )
  const running = configs.flatMap((config) =>
    config && [path, config.path].includes(userEncryptionConfigPath) ? [config] : [],
  )
  if (running.length === 0) return undefined

  const desiredText =
    path &&
    String(
      desired.find((file) => file.path === path)?.content ??
        (await ctx.fleet.machine(machine).read(path)) ??
        '',
    )

  // Skip a deleted file: its content is unknown, and this change may restore it.
  const knownConfigs = running.filter((config) => !config.path || config.text !== undefined)
  for (const text of new Set(knownConfigs.map((config) => config.text))) {
    if (text === desiredText) continue

    const rejection = await validateTransition(
      ctx,
      parseEncryptionResources(text),
      parseEncryptionResources(desiredText),
    )
    if (rejection) return rejection
  }

  return undefined
}
