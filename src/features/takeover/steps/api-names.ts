import { sha256 } from '../../../base/sha256.js'
import { type ManagedFile, pkiDir } from '../../../model/managed-file.js'
import type { StepContext } from '../../../steps/context.js'
import type { StepWork } from '../../../steps/step.js'

const paths = [`${pkiDir}/apiserver.crt`, `${pkiDir}/apiserver.key`]

const getServingFiles = async (
  ctx: StepContext,
  machine: string,
): Promise<ManagedFile[] | undefined> =>
  (await ctx.desired(machine))?.filter(({ path }) => paths.includes(path))

/**
 * Gives a running API server a certificate with all SANs from the cluster file. The API server
 * reloads the files by itself, and uses the previous pair until certificate and key match.
 */
export const serveNewNames: StepWork = {
  observe: async (ctx, machine) => {
    const [{ files }, desired] = await Promise.all([
      ctx.facts(machine),
      getServingFiles(ctx, machine),
    ])
    const isDone = desired?.every(({ path, content }) => files[path] === sha256(content))
    return isDone
      ? { state: 'done' }
      : { state: 'todo', reason: 'clients will use another address' }
  },
  run: async (ctx, machine) => {
    await ctx.fleet.machine(machine).write((await getServingFiles(ctx, machine)) ?? [])
    ctx.invalidateCache(machine)
  },
}
