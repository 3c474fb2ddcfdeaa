import { sha256 } from '../../base/sha256.js'
import { guestScript } from '../../machine/guest-script.js'
import type { Machine } from '../../machine/machine.js'
import type { FileSpec } from '../../model/managed-file.js'
import { problemError } from '../../model/problem.js'
import { kubeadmConfigPath, kubeadmPatchesDir } from '../../render/kubeadm.js'
import { optionalPatchMark } from '../../render/part-files.js'
import { kubeletFields } from '../../render/worker-kubelet.js'
import type { StepContext } from '../context.js'
import { type Comparison, compare, diffLines, type Versions } from '../edits/compare.js'
import { recordPath } from '../edits/last-written.js'
import {
  digestsPath,
  isKubeadmInput,
  isRestartUnfinished,
  kubeadmOutputs,
  programOf,
  type StaticPod,
  skippedPhases,
} from './files.js'
import { changedSettings, isFlag, lostSettings } from './manifest.js'

/** A file that kubeadm writes: its three versions, and what happens to it. */
export interface Output extends Versions, Comparison {
  path: string
  /** A person changed it, and the wanted version has the same change. */
  isExpressed?: true
}

type Texts = (version: keyof Versions, path: string) => string | undefined

/** Without `inputs`, the dry run uses the configuration and the patches that the machine has. */
const render = async (
  machine: Machine,
  paths: readonly string[],
  inputs?: readonly FileSpec[],
): Promise<Texts> => {
  const parameters = {
    config: kubeadmConfigPath,
    patches: kubeadmPatchesDir,
    unused: inputs ? optionalPatchMark : '',
    replaced: (inputs ?? [])
      .map(({ path, content }) => `${path} ${Buffer.from(content).toString('base64')}`)
      .join('\n'),
    skip: skippedPhases,
    paths: paths.join(' '),
    records: recordPath(''),
    digests: digestsPath,
  }

  const { exit, stdout, stderr } = await machine.sh(
    guestScript('steps/render-static-pods.sh', parameters),
    { allowFailure: true },
  )
  if (exit !== 0) {
    throw problemError(
      'kubeadm-failed',
      { what: 'a dry run', output: stderr.trim().slice(-600) },
      { machine: machine.name },
    )
  }

  const lines = stdout.split('\n').map((line) => line.split(' '))
  return (version, path) => {
    const found = lines.find((words) => words[0] === version && words[1] === path)
    return found && Buffer.from(found[2] ?? '', 'base64').toString('utf8')
  }
}

const fields: Partial<Record<StaticPod, string>> = {
  etcd: 'spec.etcd.extraArgs',
  'kube-apiserver': 'spec.controlPlane.extraArgs.apiServer',
  'kube-controller-manager': 'spec.controlPlane.extraArgs.controllerManager',
  'kube-scheduler': 'spec.controlPlane.extraArgs.scheduler',
}

/** The field of the cluster file for an edit that changes flags. */
export const fieldFor = (path: string, from: string, to: string): { field?: string } => {
  if (kubeletFields[path]) return { field: kubeletFields[path] }
  const program = programOf(path)
  const field = program && fields[program]
  return field && changedSettings(from, to).some(isFlag) ? { field } : {}
}

/**
 * Like `compare`, but an edit is not lost if the cluster file or a patch now has the same settings.
 */
const evaluate = (path: string, versions: Versions, overwrite: boolean | undefined): Output => {
  const { written, live = '', desired } = versions
  const { edit, ...rest } = compare(path, versions, {
    overwrite,
    ...fieldFor(path, written ?? desired, live),
  })
  const isExpressed =
    edit && !edit.kept && written !== undefined && lostSettings(written, live, desired).length === 0

  return { path, ...versions, ...rest, ...(isExpressed ? { isExpressed } : edit ? { edit } : {}) }
}

/**
 * An edit without the text that was last written. It cannot be kept, because it is unknown whether
 * quorate has something new.
 */
const evaluateUnrecorded = (
  path: string,
  live: string,
  desired: string,
  previous: string | undefined,
): Output => {
  const output = { path, live, desired, ...compare(path, { live, desired }) }
  if (changedSettings(live, desired).length === 0) return { ...output, isExpressed: true }

  const lines = previous === undefined ? [] : diffLines(previous, live)
  return {
    ...output,
    edit: { of: path, lines, ...fieldFor(path, previous ?? desired, live), kept: false },
  }
}

/**
 * Compares the files that kubeadm has written with those that it would write now. `isCurrent`: the
 * static pods were last started with the wanted configuration. Changes nothing. Throws
 * kubeadm-failed.
 *
 * Earlier versions of quorate recorded only the digests of the manifests, or nothing. Until the
 * configuration on the machine is replaced, a dry run with it shows what they wrote. After that, a
 * file without a digest is set aside before it is replaced.
 */
export const inspectOutputs = async (
  ctx: StepContext,
  machine: string,
  isCurrent: boolean,
): Promise<Output[]> => {
  const [facts, desired = []] = await Promise.all([ctx.facts(machine), ctx.desired(machine)])
  const target = ctx.fleet.machine(machine)
  const paths = kubeadmOutputs(ctx, machine)
  const isNew = ({ path, content }: FileSpec): boolean =>
    ![path, recordPath(path)].some((one) => facts.files[one] === sha256(content))

  const inputs = desired.filter(
    (file) => isKubeadmInput(file.path) && (isNew(file) || file.path.includes(optionalPatchMark)),
  )
  const now = await render(target, paths, inputs)
  const isUnrecorded = (path: string): boolean =>
    now('written', path) === undefined && Boolean(now('live', path)?.trim())

  // A restart that did not end may have written any manifest without its digest.
  const isSettled = !isRestartUnfinished(facts)
  const differs = paths.some(
    (path) => isUnrecorded(path) && now('live', path) !== now('desired', path),
  )

  // An adopted machine has no configuration of quorate that a dry run could use.
  const before =
    differs && isSettled && inputs.some(isNew) && !ctx.adopted?.machines.has(machine)
      ? await render(target, paths)
      : undefined

  return paths.flatMap((path): Output[] => {
    const [live, desired, previous] = [
      now('live', path),
      now('desired', path),
      before?.('desired', path),
    ]
    if (desired === undefined) return []

    const withWritten = (written: string | undefined): Output[] => [
      evaluate(path, { written, live, desired }, ctx.overwrite),
    ]

    if (live === undefined || live === desired || !isUnrecorded(path)) {
      return withWritten(now('written', path))
    }

    const digest = new RegExp(`^(\\w+)  ${path}$`, 'm').exec(now('live', digestsPath) ?? '')?.[1]
    const known = [live, desired].find((text) => sha256(text) === digest)
    if (known !== undefined || isCurrent) return withWritten(known ?? desired)

    const isEdited =
      digest === undefined
        ? previous !== undefined && changedSettings(previous, live).length > 0
        : isSettled

    return isEdited
      ? [evaluateUnrecorded(path, live, desired, previous)]
      : withWritten(previous === undefined ? undefined : live)
  })
}
