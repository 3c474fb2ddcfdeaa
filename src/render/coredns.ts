import { getComponentImage } from '../bundle/pins.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { getComponentVersions } from '../config/component-versions.js'
import { getTiming } from '../config/timing.js'
import type { Cluster } from '../model/cluster.js'
import { desiredDnsReplicas, dnsScheduling, dnsLabels as labels } from './coredns-scheduling.js'
import { environmentList } from './environment.js'
import { filesAnnotation, versionAnnotation } from './files-annotation.js'
import { dnsServiceIp } from './subnet.js'
import { http2Environment } from './systemd.js'

const namespace = 'kube-system'

const renderForward = (
  domain: string,
  servers: readonly string[],
): string => `    forward ${domain} ${servers.join(' ')} {
       max_concurrent 1000
    }`

/**
 * The `forward` directives. CoreDNS uses the first domain that matches, so longer ones come first.
 * They share the server block of the cluster domain, which is resolved first: a separate block for
 * a stub domain would capture a cluster domain below it.
 */
const renderForwards = ({
  stubDomains = {},
  upstreams = ['/etc/resolv.conf'],
}: Cluster['dns']): string =>
  [
    ...Object.entries(stubDomains).sort(([a], [b]) => b.length - a.length || (a < b ? -1 : 1)),
    ['.', upstreams] as const,
  ]
    .map(([domain, servers]) => renderForward(domain, servers))
    .join('\n')

const renderCorefile = ({ dns, network: { dnsDomain } }: Cluster): string => `.:53 {
    errors
    health {
       lameduck 5s
    }
    ready
    kubernetes ${dnsDomain} in-addr.arpa ip6.arpa {
       pods insecure
       fallthrough in-addr.arpa ip6.arpa
       ttl 30
    }
    prometheus :9153
${renderForwards(dns)}
    cache 30 {
       disable success ${dnsDomain}
       disable denial ${dnsDomain}
    }
    loop
    reload
    loadbalance
}
`

const container = {
  imagePullPolicy: 'IfNotPresent',
  args: ['-conf', '/etc/coredns/Corefile'],
  resources: { limits: { memory: '170Mi' }, requests: { cpu: '100m', memory: '70Mi' } },
  volumeMounts: [{ name: 'config-volume', mountPath: '/etc/coredns', readOnly: true }],
  ports: [
    { containerPort: 53, name: 'dns', protocol: 'UDP' },
    { containerPort: 53, name: 'dns-tcp', protocol: 'TCP' },
    { containerPort: 9153, name: 'metrics', protocol: 'TCP' },
    { containerPort: 8080, name: 'liveness-probe', protocol: 'TCP' },
    { containerPort: 8181, name: 'readiness-probe', protocol: 'TCP' },
  ],
  livenessProbe: {
    httpGet: { path: '/health', port: 'liveness-probe', scheme: 'HTTP' },
    initialDelaySeconds: 60,
    timeoutSeconds: 5,
    successThreshold: 1,
    failureThreshold: 5,
  },
  // Adds and removes a replica of the Service within seconds. With the default interval of 10 s,
  // users notice a lost replica.
  readinessProbe: {
    httpGet: { path: '/ready', port: 'readiness-probe', scheme: 'HTTP' },
    periodSeconds: 1,
    timeoutSeconds: 1,
    failureThreshold: 2,
  },
  securityContext: {
    allowPrivilegeEscalation: false,
    capabilities: { add: ['NET_BIND_SERVICE'], drop: ['ALL'] },
    readOnlyRootFilesystem: true,
  },
}

/**
 * CoreDNS uses the cluster's API endpoint instead of the Service kubernetes, which does not exist
 * before kube-proxy runs. With node-local balancers, the endpoint is a single machine, and the
 * certificates of the API servers do not contain the address of the node's proxy for pods. So there
 * it uses the Service.
 */
const apiEndpointEnvironment = (cluster: Cluster): object[] =>
  (cluster.balancer === 'node-local' || cluster.keep?.podsBypassBalancer) && !cluster.hosted
    ? []
    : [
        { name: 'KUBERNETES_SERVICE_HOST', value: cluster.endpoint.address },
        { name: 'KUBERNETES_SERVICE_PORT', value: String(cluster.endpoint.port) },
      ]

/**
 * Triggers a rolling update when the upstream name servers change. CoreDNS's own reload would take
 * up to two minutes, and reach all replicas together.
 */
const forwardsAnnotation = ({ dns }: Cluster): object =>
  dns.stubDomains || dns.upstreams ? filesAnnotation(renderForwards(dns)) : {}

const buildDeployment = (cluster: Cluster): KubernetesObject => ({
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name: 'coredns', namespace, labels },
  spec: {
    replicas: desiredDnsReplicas(cluster),
    // A replaced pod keeps its requests while it serves for another 5 s (lameduck). The next one is
    // replaced only after that, so a rollout needs room for a single further pod.
    strategy: { type: 'RollingUpdate', rollingUpdate: { maxUnavailable: 1, maxSurge: 0 } },
    minReadySeconds: 10,
    selector: { matchLabels: labels },
    template: {
      metadata: {
        labels,
        annotations: {
          ...versionAnnotation(getComponentVersions(cluster).coredns),
          ...forwardsAnnotation(cluster),
        },
      },
      spec: {
        priorityClassName: 'system-cluster-critical',
        serviceAccountName: 'coredns',
        ...dnsScheduling(cluster),
        containers: [
          {
            name: 'coredns',
            image: getComponentImage('coredns', getComponentVersions(cluster).coredns).reference,
            ...container,
            ...(cluster.dns.resources ? { resources: cluster.dns.resources } : {}),
            env: [
              ...apiEndpointEnvironment(cluster),
              ...environmentList(http2Environment(getTiming(cluster))),
            ],
          },
        ],
        dnsPolicy: 'Default',
        volumes: [
          {
            name: 'config-volume',
            configMap: { name: 'coredns', items: [{ key: 'Corefile', path: 'Corefile' }] },
          },
        ],
      },
    },
  },
})

/** CoreDNS with kubeadm's names and labels, so that `kubeadm upgrade` recognises it. */
export const corednsObjects = (cluster: Cluster): KubernetesObject[] => [
  { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'coredns', namespace } },
  {
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'ClusterRole',
    metadata: { name: 'system:coredns' },
    rules: [
      {
        apiGroups: [''],
        resources: ['endpoints', 'services', 'pods', 'namespaces'],
        verbs: ['list', 'watch'],
      },
      { apiGroups: ['discovery.k8s.io'], resources: ['endpointslices'], verbs: ['list', 'watch'] },
    ],
  },
  {
    apiVersion: 'rbac.authorization.k8s.io/v1',
    kind: 'ClusterRoleBinding',
    metadata: { name: 'system:coredns' },
    roleRef: { apiGroup: 'rbac.authorization.k8s.io', kind: 'ClusterRole', name: 'system:coredns' },
    subjects: [{ kind: 'ServiceAccount', name: 'coredns', namespace }],
  },
  ...(cluster.keep?.corefile
    ? []
    : [
        {
          apiVersion: 'v1',
          kind: 'ConfigMap',
          metadata: { name: 'coredns', namespace },
          data: { Corefile: renderCorefile(cluster) },
        },
      ]),
  buildDeployment(cluster),
  {
    apiVersion: 'policy/v1',
    kind: 'PodDisruptionBudget',
    metadata: { name: 'coredns', namespace, labels },
    spec: { maxUnavailable: 1, selector: { matchLabels: labels } },
  },
  {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: {
      name: 'kube-dns',
      namespace,
      labels: {
        ...labels,
        'kubernetes.io/cluster-service': 'true',
        'kubernetes.io/name': 'CoreDNS',
      },
      annotations: { 'prometheus.io/port': '9153', 'prometheus.io/scrape': 'true' },
    },
    spec: {
      clusterIP: dnsServiceIp(cluster.network.serviceSubnet),
      selector: labels,
      ports: [
        { name: 'dns', port: 53, protocol: 'UDP', targetPort: 53 },
        { name: 'dns-tcp', port: 53, protocol: 'TCP', targetPort: 53 },
        { name: 'metrics', port: 9153, protocol: 'TCP', targetPort: 9153 },
      ],
    },
  },
]
