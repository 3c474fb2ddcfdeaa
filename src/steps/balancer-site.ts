import { fallBackTo } from '../base/trace.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import { balancers } from '../model/cluster.js'
import type { FileSpec } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import type { Balancer, Host, Site } from '../virtual-ip/changes.js'
import type { VirtualIpManager } from '../virtual-ip/manager.js'
import { getVipManager } from '../virtual-ip/managers.js'
import type { StepContext } from './context.js'
import { readVersions, recordOf, withRecords } from './edits/last-written.js'
import { type DifferentFile, differentFiles, lacksRecords } from './edits/managed-files.js'
import { setAsideFiles } from './edits/set-aside.js'
import { keepCopies, ownersFiles } from './replaced-files.js'

/** Longer than the scripts of the managers wait. */
const timeoutMs = 180_000

export const hostOf = (machine: Machine, name = machine.name): Host => ({
  name,
  address: machine.address,
  run: async (script, parameters) =>
    (await machine.sh(guestScript(script, parameters), { timeoutMs })).stdout,
  sh: async (command) => void (await machine.sh(command, { timeoutMs })),
  amend: async (path, change) => {
    const { live = '', written } = await readVersions(machine, path)
    const fileOf = (text: string): FileSpec => ({ path, content: change(text) })
    const record = written === undefined ? [] : [recordOf(fileOf(written))]
    await machine.write(live === written ? withRecords([fileOf(live)]) : [fileOf(live), ...record])
  },
})

/**
 * Whether the manager of the virtual IP writes this file, instead of the step that configures the
 * machine.
 */
export const isManagersFile = ({ cluster }: StepContext, { path }: FileSpec): boolean =>
  getVipManager(cluster)?.changes.ownFiles.includes(path) === true

const managersFiles = async (ctx: StepContext, name: string): Promise<FileSpec[]> =>
  ((await ctx.desired(name)) ?? []).filter((file) => isManagersFile(ctx, file))

/** Those of them that are not as wanted. */
export const differentManagersFiles = async (
  ctx: StepContext,
  facts: MachineFacts,
): Promise<DifferentFile[]> => differentFiles(ctx, facts, await managersFiles(ctx, facts.machine))

const configure = async (ctx: StepContext, name: string): Promise<void> => {
  ctx.forget(name)
  const facts = await ctx.facts(name)
  const found = await differentManagersFiles(ctx, facts)
  const replaced = found.filter(({ action }) => action === 'write')
  const files = (await managersFiles(ctx, name)).filter(
    ({ path }) => !found.some((one) => one.file.path === path && one.action === 'keep'),
  )
  const owners = ownersFiles(files, facts)

  // The file of the package is kept next to the new one.
  const edited = replaced.filter(({ file }) => !owners.includes(file.path))
  await setAsideFiles(ctx, name, edited)

  const machine = ctx.fleet.machine(name)
  if (owners.length > 0) await machine.sh(keepCopies(owners), { timeoutMs })
  await machine.write(withRecords(files))
  ctx.forget(name)
}

/** Those of the machines that respond. */
export const responding = async (
  ctx: StepContext,
  names: readonly string[],
): Promise<Balancer[]> => {
  const found = names.map(async (name): Promise<Balancer[]> => {
    const facts = await ctx.facts(name).catch(fallBackTo(undefined))
    if (!facts?.reachable) return []

    const isOutdated = async (): Promise<boolean> =>
      lacksRecords(facts, await managersFiles(ctx, name)) ||
      (await differentManagersFiles(ctx, facts)).some(({ action }) => action === 'write')

    return [
      {
        ...hostOf(ctx.fleet.machine(name), name),
        facts,
        isOutdated,
        configure: () => configure(ctx, name),
      },
    ]
  })

  return (await Promise.all(found)).flat()
}

export const balancerNames = ({ cluster }: StepContext): string[] =>
  balancers(cluster).map(({ name }) => name)

/** What a manager gets to change this cluster. */
export const siteOf = (ctx: StepContext, { units }: VirtualIpManager): Site => {
  // A machine that does not respond costs its timeout only once.
  const silent = new Set<string>()

  const among = async (names: readonly string[]): Promise<Balancer[]> => {
    const found = await responding(
      ctx,
      names.filter((name) => !silent.has(name)),
    )
    for (const name of names) if (!found.some((one) => one.name === name)) silent.add(name)

    return found
  }

  return {
    cluster: ctx.cluster,
    timing: ctx.timing,
    signal: ctx.signal,
    units,
    balancers: () => among(balancerNames(ctx)),
    hostAt: async (address) =>
      (
        await among(
          ctx.cluster.machines.flatMap((machine) =>
            machine.address === address ? [machine.name] : [],
          ),
        )
      )[0],
  }
}
