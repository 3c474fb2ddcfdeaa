import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import { getTiming } from '../../../config/timing.js'
import type { Cluster } from '../../../model/cluster.js'
import { nodeEndpointUrl } from '../../../render/endpoint.js'
import { environmentList } from '../../../render/environment.js'
import { http2Environment } from '../../../render/systemd.js'
import { type Addon, grantRole, rbacRule, renderRole, systemContainer } from './addon.js'
import { renderExemptions } from './policy-exemptions.js'

// The names, selector and queue match the upstream manifest, so that --overwrite can take over an
// installation from it.
const name = 'kube-network-policies'
const namespace = 'kube-system'
const labels = { app: name }

/**
 * The nftables table (family inet) of kube-network-policies, and the netfilter queue through which
 * it receives the first packet of each connection.
 */
export const policyRules = { table: name, queue: 98 } as const

export const policyEnforcer: KubernetesObject = {
  apiVersion: 'apps/v1',
  kind: 'DaemonSet',
  metadata: { name, namespace, labels },
}

export const isEnforcer = ({ kind, metadata }: KubernetesObject): boolean =>
  kind === policyEnforcer.kind && metadata.name === name && metadata.namespace === namespace

const account: KubernetesObject = {
  apiVersion: 'v1',
  kind: 'ServiceAccount',
  metadata: { name, namespace },
}

/**
 * Checks that the rules and the queue exist. kube-network-policies keeps running without them, and
 * does not notice when a firewall flushes its rules.
 */
const enforcementProbe = {
  exec: {
    command: [
      '/bin/sh',
      '-c',
      `/usr/sbin/nft list chain inet ${policyRules.table} postrouting >/dev/null || exit 1
while read -r queue rest; do [ "$queue" != ${policyRules.queue} ] || exit 0; done </proc/net/netfilter/nfnetlink_queue
exit 1`,
    ],
  },
  timeoutSeconds: 10,
}

/**
 * A host without a default route reaches no cluster IP. There, the process uses the endpoint of the
 * nodes instead of the Service `kubernetes`. Elsewhere the Service is better, because it follows an
 * endpoint that moves.
 */
const renderStartScript = (cluster: Cluster): string => {
  const { hostname, port } = new URL(nodeEndpointUrl(cluster))
  return `while read -r device destination rest; do [ "$destination" != 00000000 ] || exec "$0" "$@"; done </proc/net/route
export KUBERNETES_SERVICE_HOST=${hostname} KUBERNETES_SERVICE_PORT=${port || 443}
exec "$0" "$@"`
}

export const enforcerResources = { requests: { cpu: '50m', memory: '50Mi' } }

const renderDaemonSet = (cluster: Cluster): KubernetesObject => ({
  ...policyEnforcer,
  spec: {
    selector: { matchLabels: labels },
    template: {
      metadata: { labels },
      spec: {
        priorityClassName: 'system-node-critical',
        serviceAccountName: name,
        hostNetwork: true,
        nodeSelector: { 'kubernetes.io/os': 'linux' },
        tolerations: [{ operator: 'Exists' }],
        securityContext: { seccompProfile: { type: 'RuntimeDefault' } },
        containers: [
          {
            name,
            image: 'registry.k8s.io/networking/kube-network-policies:v0.8.0',
            ...systemContainer,
            securityContext: {
              ...systemContainer.securityContext,
              capabilities: { drop: ['ALL'], add: ['NET_ADMIN'] },
            },
            command: [
              '/bin/sh',
              '-c',
              renderStartScript(cluster),
              '/bin/netpol',
              '--hostname-override=$(NODE_NAME)',
              `--nfqueue-id=${policyRules.queue}`,
              // Otherwise, allowed connections also fail while the pod restarts, and until an API
              // server responds.
              '--fail-open',
              // The metrics cannot be switched off. Their default port, 9080, may belong to an
              // application.
              '--metrics-bind-address=127.0.0.1:0',
            ],
            env: [
              { name: 'NODE_NAME', valueFrom: { fieldRef: { fieldPath: 'spec.nodeName' } } },
              ...environmentList(http2Environment(getTiming(cluster))),
            ],
            // The process waits for an API server before it writes its rules.
            startupProbe: { ...enforcementProbe, periodSeconds: 2, failureThreshold: 300 },
            livenessProbe: { ...enforcementProbe, periodSeconds: 10, failureThreshold: 3 },
            resources: enforcerResources,
          },
        ],
      },
    },
  },
})

const watchVerbs = ['list', 'watch']

/** kube-network-policies, which enforces NetworkPolicies for the `routed` network plugin. */
export const networkPolicies: Addon = {
  isOn: ({ addons }) => addons?.networkPolicies === true,
  objects: (cluster) => [
    account,
    ...grantRole(
      account,
      renderRole(name, [
        rbacRule('', ['pods', 'namespaces'], watchVerbs),
        rbacRule('networking.k8s.io', ['networkpolicies'], watchVerbs),
      ]),
    ),
    renderDaemonSet(cluster),
    ...renderExemptions(cluster),
  ],
}
