// Gives a running node its routes to the nodes that join, ahead of its other files. In a rollout,
// those come only in its turn, when the new nodes already have pods.

import { sha256 } from '../../../base/sha256.js'
import type { ManagedFile } from '../../../model/managed-file.js'
import { networkSettingsPath, networkUnit, podRoutesPath } from '../../../render/routes.js'
import type { StepContext } from '../../../steps/context.js'
import { readFileVersions, withRecords } from '../../../steps/edits/last-written.js'
import { notifyUnit } from '../../../steps/pending-units.js'
import type { StepWork } from '../../../steps/step.js'
import { ipv6PodRoutesPath } from '../../dual-stack/render.js'
import { vxlanNodesPath } from '../render.js'

/** These files have one line for each node, and nothing else. */
const nodeListPaths: readonly string[] = [podRoutesPath, ipv6PodRoutesPath, vxlanNodesPath]

/** The addresses that the firewall of the host accepts. */
const machinesSettings = [/^MACHINES=.*$/m, /^MACHINES6=.*$/m]

const withDesiredMachines = (live: string, desired: string): string =>
  machinesSettings.reduce(
    (text, setting) => text.replace(setting, (line) => setting.exec(desired)?.[0] ?? line),
    live,
  )

/** The files that differ in their list of nodes. A manually edited one waits for the rollout. */
const findOutdatedFiles = async (ctx: StepContext, machine: string): Promise<ManagedFile[]> => {
  const [facts, desiredFiles = []] = await Promise.all([ctx.facts(machine), ctx.desired(machine)])
  if (facts.units[networkUnit] !== 'active') return []

  const candidates = desiredFiles
    .filter(({ path }) => path === networkSettingsPath || nodeListPaths.includes(path))
    .filter(({ path, content }) => facts.files[path] !== sha256(content))

  const files: ManagedFile[] = []
  for (const file of candidates) {
    const { live, written } = await readFileVersions(ctx.fleet.machine(machine), file.path)
    if (live === undefined || live !== written) continue

    const desired = String(file.content)
    const content = file.path === networkSettingsPath ? withDesiredMachines(live, desired) : desired
    if (content !== live) files.push({ ...file, content })
  }

  return files
}

export const addRoutesToNewNodes: StepWork = {
  observe: async (ctx, machine) => {
    const files = await findOutdatedFiles(ctx, machine)
    if (files.length === 0) return { state: 'done' }

    return { state: 'todo', reason: `outdated: ${files.map(({ path }) => path).join(', ')}` }
  },
  run: async (ctx, machine) => {
    // If the command is killed between these two, quorate-network-watch.service sets the routes.
    await ctx.fleet.machine(machine).write(withRecords(await findOutdatedFiles(ctx, machine)))
    await notifyUnit(ctx, machine, networkUnit, 'restart')
    ctx.invalidateCache(machine)
  },
}
