// Protects the files that the takeover of a kubeadm cluster replaces: detects edits since `quorate
// adopt`, and saves copies. A file's "record" is quorate's copy of what it last wrote.

import { guestScript } from '../../../machine/guest-script.js'
import type { Machine } from '../../../machine/machine.js'
import { getMachineByName } from '../../../machine/ssh-fleet.js'
import { isNode, type MachineSpec } from '../../../model/cluster.js'
import { type Problem, ProblemError, problem } from '../../../model/problem.js'
import { kubeadmConfigPath, kubeadmPatchesDir } from '../../../render/kubeadm.js'
import { kubeletUnitPath } from '../../../render/systemd.js'
import type { StepContext } from '../../../steps/context.js'
import { recordPath } from '../../../steps/edits/last-written.js'
import { buildSetAsidePath } from '../../../steps/edits/set-aside.js'
import { adoptedStamp } from '../../../steps/stamp.js'
import { getStaticPodPath, kubeletFiles, staticPods } from '../../../steps/static-pods/files.js'
import type { StepWork } from '../../../steps/step.js'
import { balancerConfigPaths } from '../../../steps/units.js'

/**
 * The files of a node that `quorate adopt` has turned into fields of the cluster file, and that
 * quorate writes again.
 */
const nodeFiles = [
  ...staticPods.map(getStaticPodPath),
  ...kubeletFiles,
  kubeletUnitPath,
  kubeadmConfigPath,
]

const listReplacedPaths = ({ roles }: MachineSpec): string[] => [
  ...(isNode({ roles }) ? nodeFiles : []),
  ...(roles.includes('balancer') ? balancerConfigPaths : []),
]

const readDigests = async (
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
 * Digests of the user's files that the takeover replaces, by path. Throws if the machine does not
 * respond.
 */
export const readOriginalDigests = (
  machine: Machine,
  spec: MachineSpec,
): Promise<Record<string, string>> => readDigests(machine, listReplacedPaths(spec))

/**
 * Finds the files that somebody has changed since `quorate adopt` read them. The cluster file does
 * not have these changes. A node's files have last-written records after the first step, and are
 * then compared like any other managed file.
 */
export const changedSinceAdoption = async (
  { adopted, fleet, overwrite }: Pick<StepContext, 'adopted' | 'fleet' | 'overwrite'>,
  machine: string,
): Promise<Problem | undefined> => {
  const adoptedDigests = adopted?.machines.get(machine)
  if (!adoptedDigests || overwrite) return undefined

  const paths = Object.keys(adoptedDigests)
  const currentDigests = await readDigests(fleet.machine(machine), [
    ...paths,
    ...paths.map(recordPath),
  ])

  // A load balancer's configuration is written before its record, so check the file's header too.
  const isWrittenByQuorate = async (path: string): Promise<boolean> =>
    currentDigests[recordPath(path)] !== undefined ||
    (await fleet.machine(machine).read(path))?.startsWith('# Written by quorate') === true

  const changedPaths = paths.filter(
    (path) => currentDigests[path] !== undefined && currentDigests[path] !== adoptedDigests[path],
  )
  const writtenByQuorate = await Promise.all(changedPaths.map(isWrittenByQuorate))
  const files = changedPaths.filter((_, i) => !writtenByQuorate[i]).join(', ')
  return files ? problem('changed-since-adoption', { files }, { machine }) : undefined
}

/**
 * Saves the user's configuration and keys, and records the files of the node as the last written
 * ones. Restarts nothing.
 */
export const setOriginalFilesAside: StepWork = {
  observe: async (ctx, machine) =>
    (await ctx.facts(machine)).files[adoptedStamp] === undefined
      ? { state: 'todo', reason: 'not taken over yet' }
      : { state: 'done' },
  run: async (ctx, machine) => {
    const editProblem = await changedSinceAdoption(ctx, machine)
    if (editProblem) throw new ProblemError(editProblem)

    const directory = buildSetAsidePath()
    const spec = getMachineByName(ctx.cluster.machines, machine)
    const parameters = {
      folder: directory,
      paths: ['/etc/kubernetes', '/var/lib/kubelet/pki', ...listReplacedPaths(spec)].join(' '),
      recorded: listReplacedPaths(spec)
        .filter((path) => nodeFiles.includes(path))
        .join(' '),
      records: recordPath(''),
      patches: kubeadmPatchesDir,
      stamp: adoptedStamp,
    }

    await ctx.fleet
      .machine(machine)
      .sh(guestScript('steps/set-owners-files-aside.sh', parameters), { timeoutMs: 120_000 })
    ctx.invalidateCache(machine)

    ctx.emit({
      type: 'note',
      level: 'info',
      text: `the previous configuration is in ${directory}`,
      machine,
    })
  },
}
