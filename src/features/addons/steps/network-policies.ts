import { describeError } from '../../../base/describe-error.js'
import type { KubernetesClient, KubernetesObject } from '../../../client/kubernetes.js'
import { queryApiServer } from '../../../drain/access.js'
import { guestScript } from '../../../machine/guest-script.js'
import { nodes } from '../../../model/cluster.js'
import type { Loss } from '../../../model/plan.js'
import { problem } from '../../../model/problem.js'
import type { StepContext } from '../../../steps/context.js'
import { findLiveObject } from '../../../steps/edits/managed-objects.js'
import { formatObjectName } from '../../../steps/edits/object-record.js'
import { policyEnforcer, policyRules } from '../render/network-policies.js'
import { getAddonOwner } from './owners.js'

const hasEnforcer = (objects: readonly KubernetesObject[]): boolean =>
  objects.some((object) => formatObjectName(object) === formatObjectName(policyEnforcer))

/**
 * The NetworkPolicies that have had no effect so far, and begin to drop connections if these
 * objects are added. While the change runs, those of add-ons are left out, because the same change
 * may have just created them.
 */
export const findPolicyLosses = async (
  client: KubernetesClient,
  added: readonly KubernetesObject[],
  moment: 'plan' | 'run',
): Promise<Loss[]> => {
  if (!hasEnforcer(added)) return []

  const { items } = await client.list('/apis/networking.k8s.io/v1/networkpolicies')
  const policies = moment === 'plan' ? items : items.filter((policy) => !getAddonOwner(policy))

  return policies.map(({ metadata }) => {
    const application = `NetworkPolicy ${metadata.namespace}/${metadata.name}`
    const data = { application, namespace: metadata.namespace ?? '', name: metadata.name }
    return { loses: 'connections', application, problem: problem('policy-takes-effect', data) }
  })
}

const timeoutSeconds = 45

/**
 * Removes the nftables table that kube-network-policies leaves behind. The leftover table lets all
 * packets pass, so an unreachable node only causes a warning.
 */
export const removePolicyRules = async (
  ctx: StepContext,
  previous: readonly KubernetesObject[],
): Promise<void> => {
  if (!hasEnforcer(previous)) return

  const enforcer = await queryApiServer(ctx, (client) => findLiveObject(client, policyEnforcer))
  if (enforcer && !enforcer.metadata.deletionTimestamp) return

  const script = guestScript('steps/remove-policy-rules.sh', {
    ...policyRules,
    patience: timeoutSeconds,
  })

  const remove = async (machine: string): Promise<void> => {
    const reason = await ctx.fleet
      .machine(machine)
      .sh(script, { timeoutMs: (timeoutSeconds + 30) * 1000, allowFailure: true })
      .then(({ exit, stderr }) => {
        if (exit === 0) return undefined
        return exit === 3 ? 'its pod still runs there' : stderr.trim()
      }, describeError)

    if (reason === undefined) return

    const text = `the rules of ${policyRules.table} stay until a reboot, and block nothing once its pod has terminated: ${reason}`
    ctx.emit({ type: 'note', level: 'warning', text, machine })
  }

  await Promise.all(nodes(ctx.cluster).map(({ name }) => remove(name)))
}
