import { type Control, evaluateEach, type Test } from '../control.js'
import { podSecurity } from '../pod-security.js'

const baselineByDefault = podSecurity('baseline', { everywhere: false })

const reasons = {
  baseline:
    'These exceptions are for add-ons that need the host, for workloads that are older than the profile, or your own.',
  restricted:
    'Only the level restricted enforces this, and it rejects most images as they are. Set it with the label of a namespace.',
}

/** A rule that a level of the Pod Security Standards enforces. */
const enforced = (id: string, title: string, level: keyof typeof reasons): Control => ({
  id,
  title,
  test: podSecurity(level, { everywhere: true }),
  profile: true,
  deviation: { reason: reasons[level], onlyIf: baselineByDefault },
})

/**
 * Only a connection would prove that a policy works. So the one certain result is that nothing
 * could enforce it.
 */
const policyEnforcer: Test = {
  run: ({ cluster: { network }, daemonSets }) =>
    evaluateEach([daemonSets], (names) => [
      network.plugin.kind !== 'routed' ||
      names.some((name) => /network-?polic|kube-router|calico|cilium/.test(name))
        ? 'manual'
        : false,
      `plugin ${network.plugin.kind}; DaemonSets: ${names.join(', ') || 'none'}`,
    ]),
}

export const workloads: readonly Control[] = [
  {
    id: '5.2.1',
    title: 'Admission applies a policy to pods',
    test: baselineByDefault,
    profile: true,
  },
  enforced('5.2.2', 'No privileged containers', 'baseline'),
  enforced('5.2.3', 'Pods do not see the processes of the host', 'baseline'),
  enforced('5.2.4', 'Pods do not share memory with the host', 'baseline'),
  enforced('5.2.5', 'Pods do not use the network of the host', 'baseline'),
  enforced('5.2.6', 'Processes in containers cannot gain rights', 'restricted'),
  enforced('5.2.7', 'Containers do not run as root', 'restricted'),
  enforced('5.2.8', 'Containers have no raw sockets', 'restricted'),
  enforced('5.2.9', 'Containers drop their capabilities', 'restricted'),
  {
    id: '5.2.10',
    title: 'No host processes on Windows',
    test: { run: () => [], absent: 'all nodes run Linux' },
  },
  enforced('5.2.11', 'Pods mount no directories of the host', 'baseline'),
  enforced('5.2.12', 'Pods open no ports of the host', 'baseline'),
  {
    id: '5.3.1',
    title: 'The network enforces NetworkPolicies',
    test: policyEnforcer,
    deviation: {
      reason:
        'The plugin routed only routes. Without spec.addons.networkPolicies, a NetworkPolicy has no effect.',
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
