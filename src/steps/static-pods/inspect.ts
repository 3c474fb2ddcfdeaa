// Finds out which static pod manifests and kubelet files must change, and which were edited by
// hand. It compares three versions of each: live, last written (the "record"), and desired, which
// comes from a kubeadm dry run. The entry point is `inspectKubeadmOutputs`.

import { sha256 } from '../../base/sha256.js'
import { guestScript } from '../../machine/guest-script.js'
import type { Machine } from '../../machine/machine.js'
import type { FileSpec } from '../../model/managed-file.js'
import { problemError } from '../../model/problem.js'
import { kubeadmConfigPath, kubeadmPatchesDir } from '../../render/kubeadm.js'
import { optionalPatchMark } from '../../render/part-files.js'
import { kubeletFields } from '../../render/worker-kubelet.js'
import type { StepContext } from '../context.js'
import {
  type Comparison,
  type ContentVersions,
  compareThreeWay,
  diffLines,
} from '../edits/compare.js'
import { recordPath } from '../edits/last-written.js'
import {
  findStaticPodByPath,
  isKubeadmInput,
  isRestartUnfinished,
  listKubeadmOutputPaths,
  manifestDigestsPath,
  type StaticPod,
  skippedKubeadmPhases,
} from './files.js'
import { isFlagSetting, listChangedSettings, listLostSettings } from './manifest.js'

/** A file that kubeadm writes: its three versions, and what happens to it. */
export interface KubeadmOutput extends ContentVersions, Comparison {
  path: string
  /** The file was edited by hand, and the desired version contains the same change. */
  isEditInClusterFile?: true
}

/** `version` is a label that render-static-pods.sh prints; `wanted` is the desired content. */
type ContentLookup = (version: 'live' | 'written' | 'wanted', path: string) => string | undefined

/**
 * Returns the live, last written and desired content of `paths`. Without `inputs`, the dry run uses
 * the configuration and the patches that are on the machine.
 */
const dryRunKubeadm = async (
  machine: Machine,
  paths: readonly string[],
  inputs?: readonly FileSpec[],
): Promise<ContentLookup> => {
  const parameters = {
    config: kubeadmConfigPath,
    patches: kubeadmPatchesDir,
    unused: inputs ? optionalPatchMark : '',
    replaced: (inputs ?? [])
      .map(({ path, content }) => `${path} ${Buffer.from(content).toString('base64')}`)
      .join('\n'),
    skip: skippedKubeadmPhases,
    paths: paths.join(' '),
    records: recordPath(''),
    digests: manifestDigestsPath,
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

  const rows = stdout.split('\n').map((line) => line.split(' '))
  return (version, path) => {
    const row = rows.find((columns) => columns[0] === version && columns[1] === path)
    return row && Buffer.from(row[2] ?? '', 'base64').toString('utf8')
  }
}

const extraArgsFields: Partial<Record<StaticPod, string>> = {
  etcd: 'spec.etcd.extraArgs',
  'kube-apiserver': 'spec.controlPlane.extraArgs.apiServer',
  'kube-controller-manager': 'spec.controlPlane.extraArgs.controllerManager',
  'kube-scheduler': 'spec.controlPlane.extraArgs.scheduler',
}

/** The cluster file field that can express a manual edit of flags or kubelet settings. */
export const findFieldForEdit = (path: string, from: string, to: string): { field?: string } => {
  if (kubeletFields[path]) return { field: kubeletFields[path] }

  const component = findStaticPodByPath(path)
  const field = component && extraArgsFields[component]
  return field && listChangedSettings(from, to).some(isFlagSetting) ? { field } : {}
}

/**
 * Like `compareThreeWay`, but an edit is not lost if the cluster file or a patch now has the same
 * settings.
 */
const compareOutput = (
  path: string,
  versions: ContentVersions,
  overwrite: boolean | undefined,
): KubeadmOutput => {
  const { written, live = '', desired } = versions
  const { edit, ...comparison } = compareThreeWay(path, versions, {
    overwrite,
    ...findFieldForEdit(path, written ?? desired, live),
  })
  const output = { path, ...versions, ...comparison }
  if (!edit) return output

  const isEditInClusterFile =
    !edit.kept && written !== undefined && listLostSettings(written, live, desired).length === 0
  return isEditInClusterFile ? { ...output, isEditInClusterFile } : { ...output, edit }
}

/**
 * Compares an edited file that has no record of what was last written. The edit cannot be kept,
 * because it is unknown whether quorate's version has changed.
 */
const compareUnrecordedEdit = (
  path: string,
  live: string,
  desired: string,
  previous: string | undefined,
): KubeadmOutput => {
  const output = { path, live, desired, ...compareThreeWay(path, { live, desired }) }
  if (listChangedSettings(live, desired).length === 0) {
    return { ...output, isEditInClusterFile: true }
  }

  const lines = previous === undefined ? [] : diffLines(previous, live)
  return {
    ...output,
    edit: { of: path, lines, ...findFieldForEdit(path, previous ?? desired, live), kept: false },
  }
}

/** Whether a file has content, but no record of what quorate last wrote. */
const isUnrecorded = (getContent: ContentLookup, path: string): boolean =>
  getContent('written', path) === undefined && Boolean(getContent('live', path)?.trim())

/** What is known about the kubeadm files of one machine. */
interface Evidence {
  getContent: ContentLookup
  /** From a dry run with the configuration that is still on the machine. */
  getPreviousContent: ContentLookup | undefined
  /** The static pods were last started with the desired configuration. */
  isCurrent: boolean
  /** False after an unfinished restart, which may have written any manifest without its digest. */
  areDigestsReliable: boolean
}

/** Decides what happens to one file. Undefined if kubeadm would not write it. */
const inspectOutput = (
  path: string,
  { getContent, getPreviousContent, isCurrent, areDigestsReliable }: Evidence,
  overwrite: boolean | undefined,
): KubeadmOutput | undefined => {
  const live = getContent('live', path)
  const desired = getContent('wanted', path)
  if (desired === undefined) return undefined

  const compareWith = (written: string | undefined): KubeadmOutput =>
    compareOutput(path, { written, live, desired }, overwrite)

  if (live === undefined || live === desired || !isUnrecorded(getContent, path)) {
    return compareWith(getContent('written', path))
  }

  // There is no record, so infer what was last written.
  const digests = getContent('live', manifestDigestsPath) ?? ''
  const digest = new RegExp(`^(\\w+)  ${path}$`, 'm').exec(digests)?.[1]
  const matchingContent = [live, desired].find((text) => sha256(text) === digest)
  if (matchingContent !== undefined) return compareWith(matchingContent)
  if (isCurrent) return compareWith(desired)

  const previous = getPreviousContent?.('wanted', path)
  const isEdited =
    digest === undefined
      ? previous !== undefined && listChangedSettings(previous, live).length > 0
      : areDigestsReliable
  if (isEdited) return compareUnrecordedEdit(path, live, desired, previous)

  return compareWith(previous === undefined ? undefined : live)
}

/**
 * Compares the files that kubeadm has written with those that it would write now. `isCurrent` says
 * that the static pods were last started with the desired configuration. Changes nothing. Throws
 * kubeadm-failed.
 *
 * Earlier versions of quorate recorded only the digests of the manifests, or nothing. Until the
 * configuration on the machine is replaced, a dry run with it shows what they wrote. After that, a
 * file without a digest is set aside before it is replaced.
 */
export const inspectKubeadmOutputs = async (
  ctx: StepContext,
  machine: string,
  isCurrent: boolean,
): Promise<KubeadmOutput[]> => {
  const [facts, desired = []] = await Promise.all([ctx.facts(machine), ctx.desired(machine)])
  const target = ctx.fleet.machine(machine)
  const paths = listKubeadmOutputPaths(ctx, machine)

  const isNew = ({ path, content }: FileSpec): boolean => {
    const digest = sha256(content)
    return facts.files[path] !== digest && facts.files[recordPath(path)] !== digest
  }

  const inputs = desired
    .filter((file) => isKubeadmInput(file.path))
    .filter((file) => isNew(file) || file.path.includes(optionalPatchMark))
  const getContent = await dryRunKubeadm(target, paths, inputs)

  const areDigestsReliable = !isRestartUnfinished(facts)
  const hasUnrecordedChange = paths.some(
    (path) =>
      isUnrecorded(getContent, path) && getContent('live', path) !== getContent('wanted', path),
  )

  // An adopted machine has no quorate configuration that a dry run could use.
  const isAdopted = ctx.adopted?.machines.has(machine)
  const needsPreviousContent =
    hasUnrecordedChange && areDigestsReliable && inputs.some(isNew) && !isAdopted
  const getPreviousContent = needsPreviousContent ? await dryRunKubeadm(target, paths) : undefined

  const evidence = { getContent, getPreviousContent, isCurrent, areDigestsReliable }
  return paths.flatMap((path) => inspectOutput(path, evidence, ctx.overwrite) ?? [])
}
