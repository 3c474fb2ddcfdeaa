import { fallBackTo } from '../../../base/trace.js'
import { encryptionFlag } from '../../../config/flag-files.js'
import { agreedWithin } from '../../../etcd/members.js'
import type { Machine } from '../../../machine/machine.js'
import { controlPlanes } from '../../../model/cluster.js'
import { type Problem, problem } from '../../../model/problem.js'
import { partOf } from '../../../render/control-plane-parts.js'
import { filesVolume } from '../../../render/kubeadm.js'
import { partPath, partsDir } from '../../../render/part.js'
import type { StepContext } from '../../../steps/context.js'
import { manifestOf } from '../../../steps/static-pods/files.js'
import { commandOf, hostPathOf } from '../../../steps/static-pods/manifest.js'
import { type Encryption, findDependent, gapsBetween, parseEncryption } from '../etcd.js'

export const usersKeysPath = partPath(encryptionFlag)

interface Configured {
  path?: string | undefined
  text?: string | undefined
}

/** What the API server of a machine runs with. Undefined if it has none. */
const configuredOn = async (machine: Machine): Promise<Configured | undefined> => {
  const manifest = await machine.read(manifestOf('kube-apiserver'))
  if (manifest === undefined) return undefined

  const flag = `--${encryptionFlag}=`
  const path = commandOf(manifest)
    .findLast((word) => word.startsWith(flag))
    ?.slice(flag.length)
  if (!path) return {}

  return {
    path,
    text: await machine.read(
      path.replace(`${partsDir}/`, `${hostPathOf(manifest, filesVolume) ?? partsDir}/`),
    ),
  }
}

const unsafe = (reason: string, next: string): Problem =>
  problem('encryption-change-unsafe', { reason, next })

const evaluate = async (
  ctx: StepContext,
  running: Encryption,
  desired: Encryption,
): Promise<Problem | undefined> => {
  const dropped = gapsBetween(running, desired)
  const inUse = dropped.find(({ writes }) => writes)
  if (inUse) {
    return unsafe(
      `API servers could not read the ${inUse.resource} that they now write with ${inUse.cipher}`,
      `keep ${inUse.cipher} unchanged in the list, until another provider is first and all objects are written again`,
    )
  }

  const early =
    controlPlanes(ctx.cluster).length > 1 &&
    gapsBetween(desired, running).find(({ writes }) => writes)
  if (early) {
    return unsafe(
      `the first API server would write ${early.resource} with ${early.cipher}, which the others cannot read yet`,
      `first apply a configuration with ${early.cipher} after the present provider, then move it to the first place`,
    )
  }

  if (dropped.length === 0) return undefined

  const client = (await agreedWithin(ctx, 5000))?.client
  if (!client) {
    return unsafe(
      `${dropped[0]?.cipher} is missing, and etcd cannot be asked whether objects need it`,
      'keep it in the list until etcd has a quorum',
    )
  }

  const prefix =
    partOf(ctx.cluster, 'apiServer').flags['etcd-prefix'] ??
    ctx.cluster.etcd.external?.prefix ??
    '/registry'

  for (const gap of dropped) {
    const key = await findDependent(client, `/${prefix.replace(/^\/|\/$/g, '')}`, gap)
    if (key) {
      return unsafe(
        `API servers could not read ${key}, which is stored with ${gap.cipher}`,
        `keep ${gap.cipher} in the list, or first write all ${gap.resource} again with kubectl replace`,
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
export const unsafeEncryption = async (
  ctx: StepContext,
  machine: string,
): Promise<Problem | undefined> => {
  if (!(await ctx.inService())) return undefined

  const path = partOf(ctx.cluster, 'apiServer').flags[encryptionFlag]
  const seen = await Promise.all(
    controlPlanes(ctx.cluster).map(({ name }) =>
      ctx.facts(name).then((facts) => ({ ...facts, name }), fallBackTo(undefined)),
    ),
  )

  const planes = seen.flatMap((one) => (one?.reachable ? [one] : []))
  if (path !== usersKeysPath && !planes.some(({ files }) => files[usersKeysPath] !== undefined)) {
    return undefined
  }

  const desired = await ctx.desired(machine)
  if (!desired) return undefined

  const configured = await Promise.all(
    planes.map(({ name }) => configuredOn(ctx.fleet.machine(name))),
  )
  const running = configured.flatMap((one) =>
    one && [path, one.path].includes(usersKeysPath) ? [one] : [],
  )
  if (running.length === 0) return undefined

  const desiredText =
    path &&
    String(
      desired.find((file) => file.path === path)?.content ??
        (await ctx.fleet.machine(machine).read(path)) ??
        '',
    )

  // A file that somebody has deleted says nothing, and this change may put it back.
  for (const text of new Set(
    running.filter((one) => !one.path || one.text !== undefined).map((one) => one.text),
  )) {
    const found =
      text === desiredText
        ? undefined
        : await evaluate(ctx, parseEncryption(text), parseEncryption(desiredText))
    if (found) return found
  }

  return undefined
}
