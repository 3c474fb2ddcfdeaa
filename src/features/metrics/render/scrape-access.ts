import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import { type Addon, grantRole, renderRole } from '../../addons/render/addon.js'
import {
  hasMetrics,
  jobName,
  metricsAccount,
  metricsNamespace,
  metricsPorts,
  metricsServiceLabel,
  type ScrapeJob,
  type ScrapeTarget,
  scrapeJobs,
  scrapeTargets,
} from '../model.js'

const account: KubernetesObject = {
  apiVersion: 'v1',
  kind: 'ServiceAccount',
  metadata: { name: metricsAccount, namespace: metricsNamespace },
}

/**
 * Kubernetes fills it with a token that does not expire: a Prometheus outside the cluster cannot
 * renew one.
 */
const token: KubernetesObject = {
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: {
    ...account.metadata,
    annotations: { 'kubernetes.io/service-account.name': metricsAccount },
  },
  type: 'kubernetes.io/service-account-token',
}

/** An endpoint's hostname must be a single DNS label, so a name with a dot is omitted. */
const hostnameField = ({ machine }: ScrapeTarget): object =>
  machine.includes('.') ? {} : { hostname: machine }

/**
 * A headless Service with both Endpoints and an EndpointSlice, because Prometheus may read either.
 * A dead machine stays listed, so that its scrape fails.
 */
const renderJobService = (job: ScrapeJob, targets: readonly ScrapeTarget[]): KubernetesObject[] => {
  if (targets.length === 0) return []

  const name = jobName(job)

  const metadata = (labels = {}): KubernetesObject['metadata'] => ({
    name,
    namespace: metricsNamespace,
    labels: { [metricsServiceLabel]: name, ...labels },
  })

  const ports = [{ name: 'metrics', port: metricsPorts[job], protocol: 'TCP' }]
  return [
    { apiVersion: 'v1', kind: 'Service', metadata: metadata(), spec: { clusterIP: 'None', ports } },
    {
      apiVersion: 'discovery.k8s.io/v1',
      kind: 'EndpointSlice',
      metadata: metadata({
        'kubernetes.io/service-name': name,
        'endpointslice.kubernetes.io/managed-by': 'quorate.dev',
      }),
      addressType: 'IPv4',
      endpoints: targets.map((target) => ({
        addresses: [target.address],
        conditions: { ready: true },
        ...hostnameField(target),
        ...(target.zone && { zone: target.zone }),
      })),
      ports,
    },
    {
      apiVersion: 'v1',
      kind: 'Endpoints',
      metadata: metadata({ 'endpointslice.kubernetes.io/skip-mirror': 'true' }),
      subsets: [
        {
          addresses: targets.map((target) => ({ ip: target.address, ...hostnameField(target) })),
          ports,
        },
      ],
    },
  ]
}

/**
 * The objects of `spec.metrics`: a token that may only read metrics, and a headless Service for
 * each job.
 */
export const scrapeAccess: Addon = {
  isOn: hasMetrics,
  objects: (cluster) => [
    account,
    token,
    ...grantRole(
      account,
      renderRole(metricsAccount, [{ nonResourceURLs: ['/metrics'], verbs: ['get'] }]),
    ),
    ...scrapeJobs.flatMap((job) =>
      renderJobService(
        job,
        scrapeTargets(cluster).filter((target) => target.job === job),
      ),
    ),
  ],
}
