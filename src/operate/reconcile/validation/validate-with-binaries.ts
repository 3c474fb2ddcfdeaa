import { describeError } from '../../../base/describe-error.js'
import type { Finding } from '../../../config/finding.js'
import { loadLocatedFile } from '../../../config/load.js'
import type { ScratchRunner, WithScratchRunner } from '../../../machine/scratch-runner.js'
import type { Problem } from '../../../model/problem.js'
import type { ChangeContext } from '../../change/context.js'
import { resolveVersionChange } from '../../change/versions.js'
import type { ApplyOptions, PlanOptions } from '../../options.js'
import { readRecordedDigest } from '../../state/applied.js'
import { createBundles } from '../install/bundles-by-architecture.js'
import { validateComponentFlags } from './component-flags.js'
import { validatePatches } from './kubeadm-patches.js'
import { validateNodeComponents } from './node-components.js'
import type { RunBundleBinary, Validator } from './validator.js'

const validators: readonly Validator[] = [
  validateNodeComponents,
  validateComponentFlags,
  validatePatches,
]

type ValidationContext = ChangeContext<PlanOptions & Partial<Pick<ApplyOptions, 'source'>>>

/**
 * Finds a way to run the cluster's binaries. If they are not cached, their bundle is built only for
 * a change that needs it anyway. Otherwise returns undefined.
 */
const findRunner = async ({
  target,
  options,
  baseline,
}: ValidationContext): Promise<WithScratchRunner | undefined> => {
  const { cluster, provider, state } = target
  const { source } = options
  const createsMachines = provider.provisioner !== undefined
  const needsBundle =
    createsMachines || !baseline.served || resolveVersionChange(baseline) !== undefined
  const recordedDigest = await readRecordedDigest(state, cluster.kubernetesVersion)

  const bundles = createBundles(
    target,
    { ...options, source: source ?? 'auto' },
    { forLab: createsMachines, recorded: recordedDigest },
  )

  return bundles.getRunner({ onlyCached: !(source && needsBundle) })
}

/**
 * Runs the bundle's binaries against the user's settings, and returns what they reject, with the
 * line and column in the cluster file. Changes nothing on the machines.
 */
export const validateWithBinaries = async (context: ValidationContext): Promise<Problem[]> => {
  const { target, options, baseline } = context
  const { signal } = options

  const validate = async (run: RunBundleBinary): Promise<Finding[]> => {
    const findings = await Promise.all(
      validators.map((validator) => validator(target.cluster, run)),
    )
    return findings.flat()
  }

  // A first pass only records which binaries would run. Most cluster files need none, and then no
  // bundle is required.
  const requiredBinaries = new Set<string>()
  await validate(async (binary) => void requiredBinaries.add(binary))
  if (requiredBinaries.size === 0) return []

  const skipReasons = new Map<string, string>()
  const skip = (binaries: Iterable<string>, reason: string): undefined => {
    signal.throwIfAborted()
    for (const binary of binaries) skipReasons.set(binary, reason)
    return undefined
  }

  const validateWithRunner = (runner: ScratchRunner): Promise<Finding[]> =>
    validate((binary, args, runOptions) =>
      runner
        .run(binary, args, { ...runOptions, allowFailure: true, signal })
        .catch((error: unknown) => skip([binary], describeError(error))),
    )

  let findings: Finding[] = []
  const withRunner = await findRunner(context)
  if (withRunner) {
    findings = await withRunner(validateWithRunner).catch((error: unknown) => {
      skip(requiredBinaries, describeError(error))
      return []
    })
  } else {
    skip(requiredBinaries, 'its bundle is not on this computer')
  }

  for (const [binary, reason] of skipReasons) {
    options.emit({
      type: 'note',
      level: 'info',
      text: `your settings for ${binary} were not checked in advance: ${reason}`,
    })
  }

  const { file } = baseline.intent
  if (findings.length === 0 || file === undefined) return findings.map(({ problem }) => problem)

  const { locate } = await loadLocatedFile(file)
  return findings.map((finding) => locate?.(finding) ?? finding.problem)
}
