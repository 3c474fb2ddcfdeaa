import { guestScript } from '../../../machine/guest-script.js'
import type { Machine } from '../../../machine/machine.js'
import { pick } from '../../../machine/ssh-fleet.js'
import type { MachineSpec } from '../../../model/cluster.js'
import { type Problem, ProblemError, problem } from '../../../model/problem.js'
import { kubeadmConfigPath, kubeadmPatchesDir } from '../../../render/kubeadm.js'
import { kubeletUnitPath } from '../../../render/systemd.js'
import type { StepContext } from '../../../steps/context.js'
import { recordPath } from '../../../steps/edits/last-written.js'
import { setAsideDirectory } from '../../../steps/edits/set-aside.js'
import { adoptedStamp } from '../../../steps/stamp.js'
import { kubeletFiles, manifestOf, staticPods } from '../../../steps/static-pods/files.js'
import type { StepWork } from '../../../steps/step.js'
import { entryConfigPaths } from '../../../steps/units.js'

/**
 * The files of a node that `quorate adopt` has turned into fields of the cluster file, and that
 * quorate writes again.
 */
const nodeFiles = [
  ...staticPods.map(manifestOf),
  ...kubeletFiles,
  kubeletUnitPath,
  kubeadmConfigPath,
]

const replacedOn = ({ roles }: MachineSpec): string[] => [
  ...(roles.includes('control-plane') || roles.includes('worker') ? nodeFiles : []),
  ...(roles.includes('balancer') ? entryConfigPaths : []),
]

const digestsOf = async (
  machine: Machine,
  paths: readonly string[],
): Promise<Record<string, string>> => {
  const { stdout } = await machine.sh(
    guestScript('steps/owners-digests.sh', { paths: paths.join(' ') }),
    { timeoutMs: 30_000 },
  )

  return Object.fromEntries(
    [...stdout.matchAll(/^([0-9a-f]{64}) +(.+)$/gm)].map(([, digest, path]) => [path, digest]),
  )
}

/**
 * Digests of the owner's files that the takeover replaces, by path. Throws if the machine does not
 * respond.
 */
export const ownersDigests = (
  machine: Machine,
  spec: MachineSpec,
): Promise<Record<string, string>> => digestsOf(machine, replacedOn(spec))

/**
 * Finds the files that somebody has changed since `quorate adopt` read them. The cluster file does
 * not have these changes. Those of a node have records after the first step, and are then compared
 * like all files of quorate.
 */
export const changedSinceAdoption = async (
  { adopted, fleet, overwrite }: Pick<StepContext, 'adopted' | 'fleet' | 'overwrite'>,
  machine: string,
): Promise<Problem | undefined> => {
  const found = adopted?.machines.get(machine)
  if (!found || overwrite) return undefined

  const paths = Object.keys(found)
  const now = await digestsOf(fleet.machine(machine), [...paths, ...paths.map(recordPath)])

  // Quorate writes the configuration of a load balancer before its record.
  const isOwn = async (path: string): Promise<boolean> =>
    now[recordPath(path)] !== undefined ||
    (await fleet.machine(machine).read(path))?.startsWith('# Written by quorate') === true

  const differing = paths.filter((path) => now[path] !== undefined && now[path] !== found[path])
  const own = await Promise.all(differing.map(isOwn))
  const files = differing.filter((_, i) => !own[i]).join(', ')
  return files ? problem('changed-since-adoption', { files }, { machine }) : undefined
}

/**
 * Saves the owner's configuration and keys, and records the files of the node as the last written
 * ones. Restarts nothing.
 */
export const setOwnersFilesAside: StepWork = {
  observe: async (ctx, machine) =>
    (await ctx.facts(machine)).files[adoptedStamp] === undefined
      ? { state: 'todo', reason: 'not taken over yet' }
      : { state: 'done' },
  run: async (ctx, machine) => {
    const changed = await changedSinceAdoption(ctx, machine)
    if (changed) throw new ProblemError(changed)

    const folder = setAsideDirectory()
    const spec = pick(ctx.cluster.machines, machine)
    const parameters = {
      folder,
      paths: ['/etc/kubernetes', '/var/lib/kubelet/pki', ...replacedOn(spec)].join(' '),
      recorded: replacedOn(spec)
        .filter((path) => nodeFiles.includes(path))
        .join(' '),
      records: recordPath(''),
      patches: kubeadmPatchesDir,
      stamp: adoptedStamp,
    }

    await ctx.fleet
      .machine(machine)
      .sh(guestScript('steps/set-owners-files-aside.sh', parameters), { timeoutMs: 120_000 })
    ctx.forget(machine)

    ctx.emit({
      type: 'note',
      level: 'info',
      text: `the previous configuration is in ${folder}`,
      machine,
    })
  },
}
