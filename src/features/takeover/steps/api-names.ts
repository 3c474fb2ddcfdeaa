import { sha256 } from '../../../base/sha256.js'
import { type ManagedFile, pkiDir } from '../../../model/managed-file.js'
import type { StepContext } from '../../../steps/context.js'
import type { StepWork } from '../../../steps/step.js'

const paths = [`${pkiDir}/apiserver.crt`, `${pkiDir}/apiserver.key`]

const servingFiles = async (
  ctx: StepContext,
  machine: string,
): Promise<ManagedFile[] | undefined> =>
  (await ctx.desired(machine))?.filter(({ path }) => paths.includes(path))

/**
 * Gives a running API server the certificate with all names of the cluster file. It reads the files
 * again by itself, and keeps the previous pair until they match.
 */
export const serveNewNames: StepWork = {
  observe: async (ctx, machine) => {
    const [{ files }, desired] = await Promise.all([ctx.facts(machine), servingFiles(ctx, machine)])
    const isDone = desired?.every(({ path, content }) => files[path] === sha256(content))
    return isDone
      ? { state: 'done' }
      : { state: 'todo', reason: 'clients will use another address' }
  },
  run: async (ctx, machine) => {
    await ctx.fleet.machine(machine).write((await servingFiles(ctx, machine)) ?? [])
    ctx.forget(machine)
  },
}
