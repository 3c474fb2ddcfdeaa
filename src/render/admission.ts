import { formatYaml } from '../base/format-yaml.js'
import { parseManifestObjects } from '../config/manifest.js'
import type { Cluster } from '../model/cluster.js'

/**
 * Namespaces in which Pod Security checks nothing: the pods of the control plane, kube-proxy and
 * the network plugin need the host.
 */
export const exemptNamespaces = ({ network: { plugin } }: Cluster): string[] => {
  const objects = plugin.kind === 'manifest' ? parseManifestObjects(plugin.text) : []
  const workloads = objects.filter(({ kind }) => kind === 'DaemonSet' || kind === 'Deployment')
  const pluginNamespaces = workloads.flatMap(({ metadata }) => metadata.namespace ?? [])

  return [...new Set(['kube-system', ...pluginNamespaces])].sort()
}

/**
 * The API server's admission configuration. Namespace labels override the Pod Security defaults.
 * The limits for events stop a flood, and are far above the rate of a large rollout.
 */
export const renderAdmissionConfig = (cluster: Cluster): string =>
  formatYaml({
    apiVersion: 'apiserver.config.k8s.io/v1',
    kind: 'AdmissionConfiguration',
    plugins: [
      {
        name: 'PodSecurity',
        configuration: {
          apiVersion: 'pod-security.admission.config.k8s.io/v1',
          kind: 'PodSecurityConfiguration',
          defaults: { enforce: 'baseline', warn: 'baseline', audit: 'restricted' },
          exemptions: { namespaces: exemptNamespaces(cluster) },
        },
      },
      {
        name: 'EventRateLimit',
        configuration: {
          apiVersion: 'eventratelimit.admission.k8s.io/v1alpha1',
          kind: 'Configuration',
          limits: [{ type: 'Namespace', qps: 100, burst: 5000, cacheSize: 2000 }],
        },
      },
    ],
  })
