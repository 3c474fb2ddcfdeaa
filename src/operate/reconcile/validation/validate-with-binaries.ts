import { reasonOf } from '../../../base/reason.js'
import type { Finding } from '../../../config/finding.js'
import { loadLocatedFile } from '../../../config/load.js'
import type { WithWorkplace, Workplace } from '../../../machine/workplace.js'
import type { Problem } from '../../../model/problem.js'
import type { Context } from '../../change/context.js'
import { versionChangeIn } from '../../change/versions.js'
import type { ApplyOptions, PlanOptions } from '../../options.js'
import { recordedDigest } from '../../state/applied.js'
import { bundlesOf } from '../install/bundles-by-architecture.js'
import { examineComponentFlags } from './component-flags.js'
import { examinePatches } from './kubeadm-patches.js'
import { examineNodePrograms } from './node-components.js'
import type { Examiner, RunProgram } from './validator.js'

const examiners: readonly Examiner[] = [examineNodePrograms, examineComponentFlags, examinePatches]

type Asking = Context<PlanOptions & Partial<Pick<ApplyOptions, 'source'>>>

/** The bundle is built only for a change that needs it anyway. */
const workplaceFor = async ({ target, options, baseline }: Asking): Promise<WithWorkplace | undefined> => {
  const { cluster, lab, state } = target
  const { source } = options
  const isNeeded = lab !== undefined || !baseline.served || versionChangeIn(baseline) !== undefined
  const recorded = await recordedDigest(state, cluster.kubernetesVersion)
  const bundles = bundlesOf(target, { ...options, source: source ?? 'auto' }, { forLab: lab !== undefined, recorded })
  return bundles.workplace({ onlyCached: !(source && isNeeded) })
}

/** What the programs of the bundle reject in the cluster file, with line and column. Nothing on a machine changes. */
export const askPrograms = async (context: Asking): Promise<Problem[]> => {
  const { target, options, baseline } = context
  const { signal } = options
  const examine = async (run: RunProgram): Promise<Finding[]> =>
    (await Promise.all(examiners.map((one) => one(target.cluster, run)))).flat()
  // Most files have no settings for any program.
  const wanted = new Set<string>()
  await examine(async (program) => void wanted.add(program))
  if (wanted.size === 0) return []
  const unasked = new Map<string, string>()
  const notAsked = (programs: Iterable<string>, reason: string): undefined => {
    signal.throwIfAborted()
    for (const program of programs) unasked.set(program, reason)
    return undefined
  }
  const examineIn = (place: Workplace): Promise<Finding[]> =>
    examine((program, args, more) =>
      place.run(program, args, { ...more, allowFailure: true, signal }).catch((error: unknown) => notAsked([program], reasonOf(error))),
    )
  const withWorkplace = await workplaceFor(context)
  const found = withWorkplace
    ? await withWorkplace(examineIn).catch((error: unknown) => notAsked(wanted, reasonOf(error)))
    : notAsked(wanted, 'its bundle is not on this computer')
  const findings = found ?? []
  for (const [program, reason] of unasked)
    options.emit({ type: 'note', level: 'info', text: `your settings for ${program} were not checked in advance: ${reason}` })
  const { file } = baseline.intent
  const locate = findings.length > 0 && file !== undefined ? (await loadLocatedFile(file)).locate : undefined
  return findings.map((finding) => locate?.(finding) ?? finding.problem)
}
