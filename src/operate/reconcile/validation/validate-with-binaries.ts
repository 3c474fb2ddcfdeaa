import { describeError } from '../../../base/reason.js'
import type { Finding } from '../../../config/finding.js'
import { loadLocatedFile } from '../../../config/load.js'
import type { WithWorkplace, Workplace } from '../../../machine/workplace.js'
import type { Problem } from '../../../model/problem.js'
import type { Context } from '../../change/context.js'
import { versionChangeIn } from '../../change/versions.js'
import type { ApplyOptions, PlanOptions } from '../../options.js'
import { recordedDigest } from '../../state/applied.js'
import { bundlesOf } from '../install/bundles-by-architecture.js'
import { validateComponentFlags } from './component-flags.js'
import { validatePatches } from './kubeadm-patches.js'
import { validateNodePrograms } from './node-components.js'
import type { RunProgram, Validator } from './validator.js'

const examiners: readonly Validator[] = [
  validateNodePrograms,
  validateComponentFlags,
  validatePatches,
]

type Asking = Context<PlanOptions & Partial<Pick<ApplyOptions, 'source'>>>

/** The bundle is built only for a change that needs it anyway. */
const workplaceFor = async ({
  target,
  options,
  baseline,
}: Asking): Promise<WithWorkplace | undefined> => {
  const { cluster, provider, state } = target
  const { source } = options
  const createsMachines = provider.provisioner !== undefined
  const isNeeded = createsMachines || !baseline.served || versionChangeIn(baseline) !== undefined
  const recorded = await recordedDigest(state, cluster.kubernetesVersion)

  const bundles = bundlesOf(
    target,
    { ...options, source: source ?? 'auto' },
    { forLab: createsMachines, recorded },
  )

  return bundles.workplace({ onlyCached: !(source && isNeeded) })
}

/**
 * What the programs of the bundle reject in the cluster file, with line and column. Nothing on a
 * machine changes.
 */
export const queryPrograms = async (context: Asking): Promise<Problem[]> => {
  const { target, options, baseline } = context
  const { signal } = options
  const validate = async (run: RunProgram): Promise<Finding[]> =>
    (await Promise.all(examiners.map((examiner) => examiner(target.cluster, run)))).flat()

  // Most files have no settings for any program.
  const desired = new Set<string>()
  await validate(async (program) => void desired.add(program))
  if (desired.size === 0) return []

  const unasked = new Map<string, string>()

  const notAsked = (programs: Iterable<string>, reason: string): undefined => {
    signal.throwIfAborted()
    for (const program of programs) unasked.set(program, reason)
    return undefined
  }

  const validateIn = (place: Workplace): Promise<Finding[]> =>
    validate((program, args, more) =>
      place
        .run(program, args, { ...more, allowFailure: true, signal })
        .catch((error: unknown) => notAsked([program], describeError(error))),
    )

  const withWorkplace = await workplaceFor(context)
  const found = withWorkplace
    ? await withWorkplace(validateIn).catch((error: unknown) =>
        notAsked(desired, describeError(error)),
      )
    : notAsked(desired, 'its bundle is not on this computer')

  const findings = found ?? []
  for (const [program, reason] of unasked) {
    options.emit({
      type: 'note',
      level: 'info',
      text: `your settings for ${program} were not checked in advance: ${reason}`,
    })
  }

  const { file } = baseline.intent
  const locate =
    findings.length > 0 && file !== undefined ? (await loadLocatedFile(file)).locate : undefined
  return findings.map((finding) => locate?.(finding) ?? finding.problem)
}
