import {
  type Check,
  checkFailed,
  checkPassed,
  checkUnknown,
  defineCheck,
  type Evaluation,
  evaluateFindings,
  type Finding,
  findingFailed,
  findingOk,
} from '../../check/check.js'
import { formatHint } from '../../model/hint-context.js'
import type { Observed } from '../../model/observed.js'
import { policyEnforcer } from './render/network-policies.js'

const { name: enforcerName, namespace: enforcerNamespace } = policyEnforcer.metadata

/** A node that is not Ready fails another check, and its pods are in no Service. */
const evaluateEnforcers = ({ nodes, pods }: Observed): Evaluation => {
  const enforcers = pods.filter(
    ({ namespace, labels }) => namespace === enforcerNamespace && labels.app === enforcerName,
  )

  const inspectNode = (name: string): Finding<{ repair: string }> => {
    const nodePods = enforcers.filter(({ node }) => node === name)
    if (nodePods.some(({ ready }) => ready)) return findingOk(name)

    const [pod] = nodePods
    if (!pod) {
      const data = { repair: formatHint('{apply}') }
      return findingFailed(name, `${enforcerName} has no pod`, { data })
    }

    const repair = formatHint(
      `the kernel needs its module: quorate ssh ${name} -- modprobe nft_queue. Then quorate kubectl -- delete pod -n ${pod.namespace} ${pod.name}; {apply} restores its image and permissions`,
    )
    const text = `${pod.name} is not ready (${pod.reason || pod.phase})`
    return findingFailed(name, text, { data: { repair } })
  }

  const findings = nodes.filter(({ ready }) => ready).map(({ name }) => inspectNode(name))
  return evaluateFindings(findings, 'policy-without-effect', `enforced on ${findings.length} nodes`)
}

const maxShownPolicies = 3

const evaluateIgnoredPolicies = (policies: readonly string[]): Evaluation => {
  const names = policies.slice(0, maxShownPolicies).join(', ')
  const omittedCount = policies.length - maxShownPolicies
  const evidence = `nothing enforces ${names}${omittedCount > 0 ? ` and ${omittedCount} more` : ''}`

  const repair = formatHint(
    'read them: quorate kubectl -- describe networkpolicy -A. To enforce them, which needs the kernel module nft_queue, set spec.addons.networkPolicies: true, and run {apply} --accept-loss. Otherwise delete them, or set it to false and run {apply}',
  )
  return checkFailed('policy-without-effect', evidence, { data: { repair } })
}

const policiesCheck = defineCheck({
  id: 'cluster/network-policies',
  description: 'every NetworkPolicy has an effect',
  needs: ['network-policies', 'pods', 'nodes'],
  isAdvisory: true,
  applies: ({ addons, network, observed }) =>
    network.plugin.kind === 'routed' && addons?.networkPolicies !== false && !observed,
  evaluate: ({ addons }, observed, { networkPolicies: policies }) => {
    if (!policies) return checkUnknown('the API was not queried')
    if (addons?.networkPolicies === true) return evaluateEnforcers(observed)
    if (policies.length > 0) return evaluateIgnoredPolicies(policies)

    const isRejecting = addons?.networkPolicies === 'reject'
    return checkPassed(
      `none exists, and ${isRejecting ? 'the API rejects them' : 'nothing would enforce one'}`,
    )
  },
})

export const addonChecks: readonly Check[] = [policiesCheck]
