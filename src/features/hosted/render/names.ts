import type { Cluster, HostedControlPlane } from '../../../model/cluster.js'

/** Components of a control plane. Each is a separate Deployment in the host cluster. */
export const hostedComponents = [
  'kube-apiserver',
  'kube-controller-manager',
  'kube-scheduler',
] as const

export type HostedComponent = (typeof hostedComponents)[number]

/**
 * Images of the control plane. Each node of the host cluster needs them, because its registry may
 * be unreachable.
 */
export const hostedImages = ({
  kubernetesVersion,
}: Pick<Cluster, 'kubernetesVersion'>): Record<HostedComponent, string> => {
  const image = (component: HostedComponent): string =>
    `registry.k8s.io/${component}:${kubernetesVersion}`

  return {
    'kube-apiserver': image('kube-apiserver'),
    'kube-controller-manager': image('kube-controller-manager'),
    'kube-scheduler': image('kube-scheduler'),
  }
}

/**
 * Namespace of a hosted control plane in its host cluster. A namespace has at most 63 characters.
 */
export const hostedNamespace = (name: string): string =>
  `quorate-${name}`.slice(0, 63).replace(/-+$/, '')

/** The Service in front of the API servers, which the other components use in the host cluster. */
export const hostedService = 'kube-apiserver'

/** DNS names of that Service for pods of the host cluster. */
export const hostedApiNames = (cluster: Cluster, { host }: HostedControlPlane): string[] => {
  const qualifiedName = `${hostedService}.${hostedNamespace(cluster.name)}`
  return [
    hostedService,
    qualifiedName,
    `${qualifiedName}.svc`,
    `${qualifiedName}.svc.${host.network.dnsDomain}`,
  ]
}

/** URL of the API for controller-manager and scheduler. */
export const hostedApiUrl = (cluster: Cluster): string =>
  `https://${hostedService}:${cluster.endpoint.port}`

/** Files of one component, by their names in `hostedFilesDir` of its pod. */
export type HostedFiles = Readonly<Record<string, string>>
export type HostedSecrets = Readonly<Record<HostedComponent, HostedFiles>>

export const hostedFilesDir = '/etc/kubernetes/quorate'
