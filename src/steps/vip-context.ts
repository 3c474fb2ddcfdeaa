// Adapts the step context to `VipContext`, through which a virtual IP manager (keepalived or
// Pacemaker) reaches and changes the load balancers. A file's "record" is a copy of it as quorate
// last wrote it, which reveals manual edits.

import { fallBackTo } from '../base/trace.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import { balancers } from '../model/cluster.js'
import type { FileSpec } from '../model/managed-file.js'
import type { MachineFacts } from '../model/observed.js'
import type { Balancer, Host, VipContext } from '../virtual-ip/changes.js'
import type { VirtualIpManager } from '../virtual-ip/manager.js'
import { getVipManager } from '../virtual-ip/managers.js'
import type { StepContext } from './context.js'
import { readFileVersions, toRecordFile, withRecords } from './edits/last-written.js'
import { type DifferentFile, findDifferentFiles, hasMissingRecords } from './edits/managed-files.js'
import { setAsideFiles } from './edits/set-aside.js'
import { listReplacedUserFiles, renderKeepCopiesScript } from './user-files.js'

/** Longer than any wait in the scripts of the virtual IP managers. */
const timeoutMs = 180_000

/**
 * Adapts a machine to the interface through which a virtual IP manager runs scripts and edits
 * files.
 */
export const toVipHost = (machine: Machine, name = machine.name): Host => ({
  name,
  address: machine.address,
  run: async (script, parameters) =>
    (await machine.sh(guestScript(script, parameters), { timeoutMs })).stdout,
  sh: async (command) => void (await machine.sh(command, { timeoutMs })),
  amend: async (path, change) => {
    const { live = '', written } = await readFileVersions(machine, path)
    const toAmendedFile = (text: string): FileSpec => ({ path, content: change(text) })

    // The file and its record are amended separately, so that a manual edit remains detectable.
    const records = written === undefined ? [] : [toRecordFile(toAmendedFile(written))]
    const file = toAmendedFile(live)
    await machine.write(live === written ? withRecords([file]) : [file, ...records])
  },
})

/**
 * Whether the virtual IP manager writes this file, rather than the step that configures the
 * machine.
 */
export const isVipManagerFile = ({ cluster }: StepContext, { path }: FileSpec): boolean =>
  getVipManager(cluster)?.changes.ownFiles.includes(path) === true

const listManagerFiles = async (ctx: StepContext, name: string): Promise<FileSpec[]> => {
  const desiredFiles = (await ctx.desired(name)) ?? []
  return desiredFiles.filter((file) => isVipManagerFile(ctx, file))
}

/** Finds the files of the virtual IP manager that differ from their desired content. */
export const compareVipManagerFiles = async (
  ctx: StepContext,
  facts: MachineFacts,
): Promise<DifferentFile[]> =>
  findDifferentFiles(ctx, facts, await listManagerFiles(ctx, facts.machine))

const writeManagerFiles = async (ctx: StepContext, name: string): Promise<void> => {
  ctx.invalidateCache(name)
  const facts = await ctx.facts(name)
  const comparisons = await compareVipManagerFiles(ctx, facts)

  const isKept = ({ path }: FileSpec): boolean =>
    comparisons.some(({ file, action }) => file.path === path && action === 'keep')

  const desiredFiles = await listManagerFiles(ctx, name)
  const files = desiredFiles.filter((file) => !isKept(file))

  // A file that came with the package is not set aside: a copy stays next to the new file.
  const preexistingPaths = listReplacedUserFiles(files, facts)
  const replacedFiles = comparisons.filter(
    ({ file, action }) => action === 'write' && !preexistingPaths.includes(file.path),
  )
  await setAsideFiles(ctx, name, replacedFiles)

  const machine = ctx.fleet.machine(name)
  if (preexistingPaths.length > 0) {
    await machine.sh(renderKeepCopiesScript(preexistingPaths), { timeoutMs })
  }
  await machine.write(withRecords(files))
  ctx.invalidateCache(name)
}

const findReachableBalancer = async (
  ctx: StepContext,
  name: string,
): Promise<Balancer | undefined> => {
  const facts = await ctx.facts(name).catch(fallBackTo(undefined))
  if (!facts?.reachable) return undefined

  const isOutdated = async (): Promise<boolean> => {
    if (hasMissingRecords(facts, await listManagerFiles(ctx, name))) return true

    const comparisons = await compareVipManagerFiles(ctx, facts)
    return comparisons.some(({ action }) => action === 'write')
  }

  return {
    ...toVipHost(ctx.fleet.machine(name), name),
    facts,
    isOutdated,
    configure: () => writeManagerFiles(ctx, name),
  }
}

/** Returns a `Balancer` for each of the named machines that is reachable. */
export const listReachableBalancers = async (
  ctx: StepContext,
  names: readonly string[],
): Promise<Balancer[]> => {
  const results = await Promise.all(names.map((name) => findReachableBalancer(ctx, name)))
  return results.filter((balancer) => balancer !== undefined)
}

export const listBalancerNames = ({ cluster }: StepContext): string[] =>
  balancers(cluster).map(({ name }) => name)

export const createVipContext = (ctx: StepContext, { units }: VirtualIpManager): VipContext => {
  // Remembered so that an unreachable machine costs its timeout only once.
  const unreachableNames = new Set<string>()

  const listReachable = async (names: readonly string[]): Promise<Balancer[]> => {
    const candidates = names.filter((name) => !unreachableNames.has(name))
    const reachableBalancers = await listReachableBalancers(ctx, candidates)

    for (const name of names) {
      const isReachable = reachableBalancers.some((balancer) => balancer.name === name)
      if (!isReachable) unreachableNames.add(name)
    }

    return reachableBalancers
  }

  return {
    cluster: ctx.cluster,
    timing: ctx.timing,
    signal: ctx.signal,
    units,
    balancers: () => listReachable(listBalancerNames(ctx)),
    hostAt: async (address) => {
      const machines = ctx.cluster.machines.filter((machine) => machine.address === address)
      const [host] = await listReachable(machines.map(({ name }) => name))
      return host
    },
  }
}
