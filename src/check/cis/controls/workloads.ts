import { type Control, type ControlTest, evaluateSources } from '../control.js'
import { testPodSecurity } from '../pod-security.js'

const baselineByDefault = testPodSecurity('baseline', { everywhere: false })

const deviationReasons = {
  baseline:
    'These exceptions are for add-ons that need the host, for workloads that are older than the profile, or your own.',
  restricted:
    'Only the level restricted enforces this, and it rejects most images as they are. Set it with the label of a namespace.',
}

/** A rule that a level of the Pod Security Standards enforces. */
const podSecurityControl = (
  id: string,
  title: string,
  level: keyof typeof deviationReasons,
): Control => ({
  id,
  title,
  test: testPodSecurity(level, { everywhere: true }),
  profile: true,
  deviation: { reason: deviationReasons[level], onlyIf: baselineByDefault },
})

/**
 * Only a test connection could verify that a NetworkPolicy works. So this test fails if nothing
 * could enforce one, and otherwise leaves the decision to the user.
 */
const networkPolicyTest: ControlTest = {
  run: ({ cluster: { network }, daemonSets }) =>
    evaluateSources([daemonSets], (names) => {
      const hasPolicyAgent = names.some((name) =>
        /network-?polic|kube-router|calico|cilium/.test(name),
      )
      const mayEnforce = network.plugin.kind !== 'routed' || hasPolicyAgent
      const evidence = `plugin ${network.plugin.kind}; DaemonSets: ${names.join(', ') || 'none'}`

      return [mayEnforce ? 'manual' : false, evidence]
    }),
}

/** CIS sections 5.2 to 5.6: Pod Security, network policies, Secrets and general policies. */
export const workloadControls: readonly Control[] = [
  {
    id: '5.2.1',
    title: 'Admission applies a policy to pods',
    test: baselineByDefault,
    profile: true,
  },
  podSecurityControl('5.2.2', 'No privileged containers', 'baseline'),
  podSecurityControl('5.2.3', 'Pods do not see the processes of the host', 'baseline'),
  podSecurityControl('5.2.4', 'Pods do not share memory with the host', 'baseline'),
  podSecurityControl('5.2.5', 'Pods do not use the network of the host', 'baseline'),
  podSecurityControl('5.2.6', 'Processes in containers cannot gain rights', 'restricted'),
  podSecurityControl('5.2.7', 'Containers do not run as root', 'restricted'),
  podSecurityControl('5.2.8', 'Containers have no raw sockets', 'restricted'),
  podSecurityControl('5.2.9', 'Containers drop their capabilities', 'restricted'),
  {
    id: '5.2.10',
    title: 'No host processes on Windows',
    test: { run: () => [], absent: 'all nodes run Linux' },
  },
  podSecurityControl('5.2.11', 'Pods mount no directories of the host', 'baseline'),
  podSecurityControl('5.2.12', 'Pods open no ports of the host', 'baseline'),
  {
    id: '5.3.1',
    title: 'The network enforces NetworkPolicies',
    test: networkPolicyTest,
    deviation: {
      reason:
        'The plugin routed only routes. Unless spec.addons.networkPolicies is true, nothing enforces a NetworkPolicy.',
    },
  },
  { id: '5.3.2', title: 'Each namespace has a NetworkPolicy' },
  { id: '5.4.1', title: 'Pods read Secrets from volumes, not from variables' },
  { id: '5.4.2', title: 'You have decided whether secrets belong in a store outside the cluster' },
  { id: '5.5.1', title: 'Admission checks where images come from' },
  { id: '5.6.1', title: 'Teams and applications have separate namespaces' },
  { id: '5.6.2', title: 'Pods name a seccomp profile' },
  { id: '5.6.3', title: 'Pods have a securityContext' },
  { id: '5.6.4', title: 'The namespace default has no workloads' },
]
