import { describeError } from '../../../base/describe-error.js'
import { fallBackTo } from '../../../base/trace.js'
import { until } from '../../../base/until.js'
import type { KubernetesClient, KubernetesObject } from '../../../client/kubernetes.js'
import type { NetworkPolicy } from '../../../client/kubernetes-network.js'
import type { Node } from '../../../client/kubernetes-node.js'
import { queryApiServer } from '../../../drain/access.js'
import { guestScript } from '../../../machine/guest-script.js'
import { type Cluster, nodes } from '../../../model/cluster.js'
import { hasCoredns } from '../../../model/node.js'
import type { Loss } from '../../../model/plan.js'
import { problem } from '../../../model/problem.js'
import { dryRunCreate } from '../../../observe/restrictions.js'
import { hasKubelet } from '../../../observe/stale-nodes.js'
import type { StepContext } from '../../../steps/context.js'
import { findLiveObject } from '../../../steps/edits/managed-objects.js'
import { withoutSlot } from '../../../steps/slot.js'
import type { StepWork } from '../../../steps/step.js'
import { listUnfinishedSteps } from '../../../steps/unfinished-steps.js'
import { listUserPolicies } from '../observe.js'
import { isEnforcer, policyEnforcer, policyRules } from '../render/network-policies.js'
import { renderDnsExemptions } from '../render/policy-exemptions.js'
import { rejectionBinding, rejectionName } from '../render/policy-rejection.js'
import { readManifests } from './desired.js'
import { getAddonTimeoutSeconds } from './timeout.js'

const systemPoliciesPath = '/apis/networking.k8s.io/v1/namespaces/kube-system/networkpolicies'

/**
 * The NetworkPolicies that have had no effect so far, and begin to drop connections if these
 * objects are added. None of them comes from the same change, because of `afterPolicySetting`.
 */
export const findPolicyLosses = async (
  client: KubernetesClient,
  added: readonly KubernetesObject[],
): Promise<Loss[]> => {
  if (!added.some(isEnforcer)) return []

  return (await listUserPolicies(client)).map(({ metadata }) => {
    const application = `NetworkPolicy ${metadata.namespace}/${metadata.name}`
    const data = { application, namespace: metadata.namespace ?? '', name: metadata.name }
    return { loses: 'connections', application, problem: problem('policy-takes-effect', data) }
  })
}

/** Considers the policies of kube-system, and those that the manifests are about to create. */
export const findDnsExemptions = async (
  client: KubernetesClient,
  cluster: Cluster,
): Promise<KubernetesObject[]> => {
  if (cluster.addons?.networkPolicies !== true || !hasCoredns(cluster)) return []

  const { items } = await client.list<NetworkPolicy>(systemPoliciesPath)
  // The step that applies the manifests reports one that cannot be read.
  const manifests = await readManifests(cluster).catch(fallBackTo([]))
  const declared = manifests.filter(
    ({ kind, metadata }) => kind === 'NetworkPolicy' && metadata.namespace === 'kube-system',
  )

  return renderDnsExemptions([...items, ...declared])
}

/** A DaemonSet never becomes ready while a node is down, and no repair may wait for that. */
export const isHeldByLostNode = async (
  client: KubernetesClient,
  live: KubernetesObject,
): Promise<boolean> =>
  isEnforcer(live) && !(await client.list<Node>('/api/v1/nodes')).items.every(hasKubelet)

/** Whether the API refuses new policies exactly if it should. It notices a change after a second. */
const isAdmissionCurrent = async (client: KubernetesClient, cluster: Cluster): Promise<boolean> => {
  const policy = { metadata: { generateName: 'test-' }, spec: { podSelector: {} } }
  const refusal = await dryRunCreate(client, systemPoliciesPath, policy, {})

  const isRejected = refusal?.text.includes(rejectionName) === true
  return isRejected === (cluster.addons?.networkPolicies === 'reject')
}

const admissionTimeoutMs = 15_000

/**
 * Waits until the rejection of policies has begun or ended. It cannot end by pruning, because that
 * requires that the API accepts all manifests and charts, with their policies.
 */
export const updatePolicyAdmission = async (
  ctx: StepContext,
  previous: readonly KubernetesObject[],
): Promise<void> => {
  const { cluster, signal } = ctx
  const wasRejecting = previous.some(({ metadata }) => metadata.name === rejectionName)
  if (!wasRejecting && cluster.addons?.networkPolicies !== 'reject') return

  if (wasRejecting) {
    await queryApiServer(ctx, async (client) =>
      client.delete(await client.getObjectPath(rejectionBinding)),
    )
  }

  const waitsFor = `the API to ${wasRejecting ? 'accept' : 'reject'} NetworkPolicies`
  await until<unknown>(
    { waitsFor, everyMs: 250, withinMs: admissionTimeoutMs, signal },
    async () =>
      (await queryApiServer(ctx, (client) => isAdmissionCurrent(client, cluster))) || undefined,
    () => ctx.emit({ type: 'note', level: 'warning', text: `gave up waiting for ${waitsFor}` }),
  )
}

const waitForPolicySetting = async (ctx: StepContext): Promise<void> => {
  const { cluster, signal } = ctx
  const setting = cluster.addons?.networkPolicies
  if (setting === undefined || (setting === true && !(await ctx.inService()))) return

  const isInEffect = async (client: KubernetesClient): Promise<boolean> => {
    if (setting === true && !(await findLiveObject(client, policyEnforcer))) return false
    return isAdmissionCurrent(client, cluster)
  }

  const poll = async (): Promise<true | undefined> => {
    const mayChange = listUnfinishedSteps().some(({ id }) => id === 'addons/built-in')
    return !mayChange || (await queryApiServer(ctx, isInEffect)) || undefined
  }

  const waitsFor = 'spec.addons.networkPolicies to take effect'
  const withinMs = getAddonTimeoutSeconds(ctx) * 1000
  await until({ waitsFor, everyMs: 500, withinMs, signal }, poll, () => true)
}

/**
 * Manifests and charts can contain NetworkPolicies, so their work waits while the built-in add-ons
 * change how these are treated. It does not depend on that step, which may wait for a manifest.
 */
export const afterPolicySetting = (work: StepWork): StepWork => ({
  ...work,
  run: async (ctx, machine) => {
    await withoutSlot(() => waitForPolicySetting(ctx))
    return work.run(ctx, machine)
  },
})

const timeoutSeconds = 45

/**
 * Removes the nftables table that kube-network-policies leaves behind. The leftover table lets all
 * packets pass, so an unreachable node only causes a warning.
 */
export const removePolicyRules = async (
  ctx: StepContext,
  previous: readonly KubernetesObject[],
): Promise<void> => {
  if (!previous.some(isEnforcer)) return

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
