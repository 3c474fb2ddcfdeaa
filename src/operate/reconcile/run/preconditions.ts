import { requireKubernetesAvailable } from '../../../bundle/unpinned.js'
import { casExist } from '../../../pki/cas.js'
import type { ChangeContext } from '../../change/context.js'
import { requireProbedApplications } from '../../change/probed-applications.js'
import { resolveVersionChange } from '../../change/versions.js'
import type { ApplyOptions, PlanOptions } from '../../options.js'
import { withDraft } from '../../state/draft.js'
import type { ApplyScope } from '../plan/round.js'

/** Throws what `runRounds` would throw before its first step, and a plan does not show. */
export const checkRoundPreconditions = async (
  context: ChangeContext<PlanOptions & Partial<Pick<ApplyOptions, 'source' | 'probes'>>>,
  { edit }: Pick<ApplyScope, 'edit'> = {},
): Promise<void> => {
  const { target, options, baseline } = context
  const { provisioner } = target.provider

  // A plan tries the key edit only if there are keys.
  if (edit && !(await casExist(target.state.pki))) {
    await withDraft(target.state, (draft) => draft.edit(({ pki }) => edit(pki, () => {})))
  }

  await provisioner?.validateReadOnly()

  const needsBundle =
    provisioner !== undefined || !baseline.served || resolveVersionChange(baseline) !== undefined
  if (needsBundle) await requireKubernetesAvailable(target.cluster.kubernetesVersion, options)

  if (baseline.served) await requireProbedApplications(context, options)
}
