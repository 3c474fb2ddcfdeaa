import { nodes } from '../../../model/cluster.js'
import { type Control, evaluateEach, type Test } from '../control.js'
import { files, modeControl, ownerControl } from '../files.js'
import {
  atLeast,
  documentOf,
  flagsOf,
  isFalse,
  isLoopback,
  isSet,
  isTrue,
  isUnset,
  kubelet,
  not,
  program,
  strongCiphers,
} from '../settings.js'

const kubeletUnit = files('Unit of the kubelet', nodes, /\/kubelet\.service(\.d\/.*\.conf)?$/)
const proxyKubeconfig = files(
  'Kubeconfig of kube-proxy',
  nodes,
  /^\/var\/lib\/kube-proxy\/kubeconfig\.conf$/,
)
const kubeletKubeconfig = files(
  'Kubeconfig of the kubelet',
  nodes,
  /^\/etc\/kubernetes\/kubelet\.conf$/,
)
const clientCA = files('CA that the kubelet trusts', nodes, /^\/etc\/kubernetes\/pki\/ca\.crt$/)
const kubeletConfig = files(
  'Configuration of the kubelet',
  nodes,
  /^\/var\/lib\/kubelet\/config\.yaml$/,
)

const routedPluginTest: Test = {
  run: ({ cluster, kubelets }) =>
    evaluateEach(kubelets, () => [
      cluster.network.plugin.kind === 'routed',
      cluster.network.plugin.kind,
    ]),
}

/** With a configuration file, kube-proxy ignores the flag. */
const proxyMetricsTest = program('kube-proxy', 'metricsBindAddress', (kubeProxy) => {
  const file = documentOf<{ metricsBindAddress?: string }>(kubeProxy, 'config')
  const address = file ? file.metricsBindAddress : kubeProxy.flags['metrics-bind-address']
  return [
    !address || isLoopback(address),
    `metricsBindAddress: ${address || 'not set, so 127.0.0.1:10249'}`,
  ]
})

/** CIS section 4: the files of a node, the kubelet and kube-proxy. */
export const nodeControls: readonly Control[] = [
  { ...modeControl('4.1.1', kubeletUnit, 0o600), profile: true },
  ownerControl('4.1.2', kubeletUnit),
  modeControl('4.1.3', proxyKubeconfig, 0o600),
  ownerControl('4.1.4', proxyKubeconfig),
  modeControl('4.1.5', kubeletKubeconfig, 0o600),
  ownerControl('4.1.6', kubeletKubeconfig),
  modeControl('4.1.7', clientCA, 0o644),
  ownerControl('4.1.8', clientCA),
  { ...modeControl('4.1.9', kubeletConfig, 0o600), profile: true },
  ownerControl('4.1.10', kubeletConfig),
  {
    id: '4.2.1',
    title: 'The kubelet rejects anonymous requests',
    test: kubelet(isFalse, 'authentication.anonymous.enabled'),
  },
  {
    id: '4.2.2',
    title: 'Requests to the kubelet need authorization',
    test: kubelet((mode) => mode === 'Webhook', 'authorization.mode'),
  },
  {
    id: '4.2.3',
    title: 'The kubelet verifies client certificates',
    test: kubelet(isSet, 'authentication.x509.clientCAFile'),
  },
  {
    id: '4.2.4',
    title: 'The kubelet has no unauthenticated port',
    test: kubelet(not(atLeast(1)), 'readOnlyPort'),
  },
  {
    id: '4.2.5',
    title: 'The kubelet closes idle streams',
    test: kubelet((value) => value !== '0s', 'streamingConnectionIdleTimeout'),
  },
  {
    id: '4.2.6',
    title: 'The kubelet creates its iptables chains',
    test: kubelet(isTrue, 'makeIPTablesUtilChains'),
    deviation: {
      reason: 'With the plugin routed, all rules are in nftables, and nothing uses these chains.',
      onlyIf: routedPluginTest,
    },
  },
  {
    id: '4.2.7',
    title: 'A node has the name of its host',
    test: flagsOf('kubelet')(isUnset, 'hostname-override'),
    deviation: {
      reason: 'A node has its name from the cluster file, and so have its certificates.',
    },
  },
  {
    id: '4.2.8',
    title: 'The kubelet may send 5 events per second or more',
    test: kubelet((value) => value === '0' || atLeast(5)(value), 'eventRecordQPS'),
  },
  {
    id: '4.2.9',
    title: 'The kubelet has an issued certificate',
    test: kubelet(isSet, 'tlsCertFile', 'tlsPrivateKeyFile'),
  },
  {
    id: '4.2.10',
    title: 'The kubelet renews its client certificate',
    test: kubelet(isTrue, 'rotateCertificates'),
  },
  {
    id: '4.2.11',
    title: 'The kubelet renews its server certificate',
    test: kubelet(isTrue, 'serverTLSBootstrap'),
    deviation: {
      reason:
        'quorate issues these certificates. Kubernetes would need somebody to approve each request.',
      onlyIf: kubelet(isSet, 'tlsCertFile'),
    },
  },
  {
    id: '4.2.12',
    title: 'The kubelet offers no weak cipher',
    test: kubelet(strongCiphers, 'tlsCipherSuites'),
    profile: true,
  },
  {
    id: '4.2.13',
    title: 'The processes of a pod have a limit',
    test: kubelet(atLeast(1), 'podPidsLimit'),
    profile: true,
  },
  {
    id: '4.2.14',
    title: 'Containers get a seccomp filter by default',
    test: kubelet(isTrue, 'seccompDefault'),
    profile: true,
  },
  { id: '4.3.1', title: 'kube-proxy serves metrics only on loopback', test: proxyMetricsTest },
]
