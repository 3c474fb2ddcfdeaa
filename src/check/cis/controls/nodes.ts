import { nodes } from '../../../model/cluster.js'
import { type Control, type ControlTest, evaluateSources } from '../control.js'
import { modeControl, ownerControl, selectFiles } from '../files.js'
import {
  atLeast,
  bindsToLoopback,
  createFlagTester,
  hasOnlyStrongCiphers,
  isFalse,
  isSet,
  isTrue,
  isUnset,
  not,
  parseFlagFile,
  testComponent,
  testKubeletConfig,
} from '../settings.js'

const kubeletUnit = selectFiles('Unit of the kubelet', nodes, /\/kubelet\.service(\.d\/.*\.conf)?$/)
const proxyKubeconfig = selectFiles(
  'Kubeconfig of kube-proxy',
  nodes,
  /^\/var\/lib\/kube-proxy\/kubeconfig\.conf$/,
)
const kubeletKubeconfig = selectFiles(
  'Kubeconfig of the kubelet',
  nodes,
  /^\/etc\/kubernetes\/kubelet\.conf$/,
)
const clientCA = selectFiles(
  'CA that the kubelet trusts',
  nodes,
  /^\/etc\/kubernetes\/pki\/ca\.crt$/,
)
const kubeletConfig = selectFiles(
  'Configuration of the kubelet',
  nodes,
  /^\/var\/lib\/kubelet\/config\.yaml$/,
)

const routedPluginTest: ControlTest = {
  run: ({ cluster, kubelets }) =>
    evaluateSources(kubelets, () => [
      cluster.network.plugin.kind === 'routed',
      cluster.network.plugin.kind,
    ]),
}

/** With a configuration file, kube-proxy ignores the flag. */
const proxyMetricsTest = testComponent('kube-proxy', 'metricsBindAddress', (kubeProxy) => {
  const file = parseFlagFile<{ metricsBindAddress?: string }>(kubeProxy, 'config')
  const address = file ? file.metricsBindAddress : kubeProxy.flags['metrics-bind-address']
  return [
    !address || bindsToLoopback(address),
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
    test: testKubeletConfig(isFalse, 'authentication.anonymous.enabled'),
  },
  {
    id: '4.2.2',
    title: 'Requests to the kubelet need authorization',
    test: testKubeletConfig((mode) => mode === 'Webhook', 'authorization.mode'),
  },
  {
    id: '4.2.3',
    title: 'The kubelet verifies client certificates',
    test: testKubeletConfig(isSet, 'authentication.x509.clientCAFile'),
  },
  {
    id: '4.2.4',
    title: 'The kubelet has no unauthenticated port',
    test: testKubeletConfig(not(atLeast(1)), 'readOnlyPort'),
  },
  {
    id: '4.2.5',
    title: 'The kubelet closes idle streams',
    test: testKubeletConfig((value) => value !== '0s', 'streamingConnectionIdleTimeout'),
  },
  {
    id: '4.2.6',
    title: 'The kubelet creates its iptables chains',
    test: testKubeletConfig(isTrue, 'makeIPTablesUtilChains'),
    deviation: {
      reason: 'With the plugin routed, all rules are in nftables, and nothing uses these chains.',
      onlyIf: routedPluginTest,
    },
  },
  {
    id: '4.2.7',
    title: 'A node has the name of its host',
    test: createFlagTester('kubelet')(isUnset, 'hostname-override'),
    deviation: {
      reason: 'A node has its name from the cluster file, and so have its certificates.',
    },
  },
  {
    id: '4.2.8',
    title: 'The kubelet may send 5 events per second or more',
    test: testKubeletConfig((value) => value === '0' || atLeast(5)(value), 'eventRecordQPS'),
  },
  {
    id: '4.2.9',
    title: 'The kubelet has an issued certificate',
    test: testKubeletConfig(isSet, 'tlsCertFile', 'tlsPrivateKeyFile'),
  },
  {
    id: '4.2.10',
    title: 'The kubelet renews its client certificate',
    test: testKubeletConfig(isTrue, 'rotateCertificates'),
  },
  {
    id: '4.2.11',
    title: 'The kubelet renews its server certificate',
    test: testKubeletConfig(isTrue, 'serverTLSBootstrap'),
    deviation: {
      reason:
        'quorate issues these certificates. Kubernetes would need somebody to approve each request.',
      onlyIf: testKubeletConfig(isSet, 'tlsCertFile'),
    },
  },
  {
    id: '4.2.12',
    title: 'The kubelet offers no weak cipher',
    test: testKubeletConfig(hasOnlyStrongCiphers, 'tlsCipherSuites'),
    profile: true,
  },
  {
    id: '4.2.13',
    title: 'The processes of a pod have a limit',
    test: testKubeletConfig(atLeast(1), 'podPidsLimit'),
    profile: true,
  },
  {
    id: '4.2.14',
    title: 'Containers get a seccomp filter by default',
    test: testKubeletConfig(isTrue, 'seccompDefault'),
    profile: true,
  },
  { id: '4.3.1', title: 'kube-proxy serves metrics only on loopback', test: proxyMetricsTest },
]
