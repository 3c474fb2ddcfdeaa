import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import type { Cluster } from '../../../model/cluster.js'
import { guestFile } from '../../../package.js'
import {
  type Addon,
  grantRole,
  rbacRule,
  readVerbs,
  renderRole,
  systemContainer,
  systemPodSpec,
} from './addon.js'

// The names and the directory match the upstream manifest, so that its volumes stay usable.
const name = 'local-path-provisioner'
const namespace = 'local-path-storage'
export const volumesDirectory = '/opt/local-path-provisioner'
export const storageClassName = 'local-path'
export const provisionerName = 'rancher.io/local-path'
const labels = { app: name }
/** The image also has a shell and the commands that the helper pods and the sidecar call. */
const image = 'docker.io/rancher/local-path-provisioner:v0.0.37'

export const defaultClassAnnotation = 'storageclass.kubernetes.io/is-default-class'

const getReclaimPolicy = ({ addons }: Cluster): 'Retain' | 'Delete' =>
  addons?.volumeReclaimPolicy ?? 'Retain'

const retainsVolumes = (cluster: Cluster): boolean => getReclaimPolicy(cluster) === 'Retain'

const account: KubernetesObject = {
  apiVersion: 'v1',
  kind: 'ServiceAccount',
  metadata: { name: `${name}-service-account`, namespace },
}

const permissions = [
  ...grantRole(
    account,
    renderRole(name, [
      rbacRule('', ['nodes', 'persistentvolumeclaims'], readVerbs),
      rbacRule('', ['persistentvolumes'], [...readVerbs, 'create', 'patch', 'update', 'delete']),
      rbacRule('', ['events'], ['create', 'patch']),
      rbacRule('storage.k8s.io', ['storageclasses'], readVerbs),
    ]),
  ),
  ...grantRole(
    account,
    renderRole(
      name,
      [
        rbacRule('', ['pods'], [...readVerbs, 'create', 'delete']),
        rbacRule('', ['pods/log', 'configmaps'], readVerbs),
      ],
      namespace,
    ),
  ),
]

/** The provisioner adds node, volumes and command. A volume may be on a node with any taint. */
const helperPod = {
  apiVersion: 'v1',
  kind: 'Pod',
  metadata: { name: 'helper-pod' },
  spec: {
    priorityClassName: 'system-node-critical',
    automountServiceAccountToken: false,
    tolerations: [{ operator: 'Exists' }],
    containers: [{ name: 'helper-pod', image, imagePullPolicy: 'IfNotPresent' }],
  },
}

const configName = 'local-path-config'
const configMount = { name: 'config-volume', mountPath: '/etc/config/', readOnly: true }
const sidecarFile = 'ephemeral-volumes.sh'

const renderConfig = (cluster: Cluster): KubernetesObject => ({
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name: configName, namespace },
  data: {
    'config.json': JSON.stringify({
      nodePathMap: [{ node: 'DEFAULT_PATH_FOR_NON_LISTED_NODES', paths: [volumesDirectory] }],
    }),
    'helperPod.yaml': JSON.stringify(helperPod),
    // A pod may run as any user. The parent directory keeps the users of the host out.
    setup: 'exec mkdir -p -m 0777 -- "$VOL_DIR"\n',
    teardown: 'exec rm -rf -- "$VOL_DIR"\n',
    ...(retainsVolumes(cluster) ? { [sidecarFile]: guestFile(`services/${sidecarFile}`) } : {}),
  },
})

/**
 * The provisioner gives every volume the policy of its class, also an ephemeral one. A
 * MutatingAdmissionPolicy could choose another class, but is on by default only since Kubernetes
 * 1.36.
 */
const ephemeralVolumesSidecar = {
  name: 'ephemeral-volumes',
  image,
  ...systemContainer,
  command: ['/bin/sh', `${configMount.mountPath}${sidecarFile}`, provisionerName, storageClassName],
  resources: { requests: { memory: '8Mi' } },
  volumeMounts: [configMount],
}

/**
 * The provisioner has no leader election, so only one replica may run. Existing volumes work
 * without it.
 */
export const renderProvisioner = (cluster: Cluster): KubernetesObject => ({
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name, namespace, labels },
  spec: {
    replicas: 1,
    selector: { matchLabels: labels },
    template: {
      metadata: { labels },
      spec: {
        ...systemPodSpec(cluster),
        serviceAccountName: account.metadata.name,
        containers: [
          {
            name,
            image,
            ...systemContainer,
            command: [
              name,
              'start',
              '--config=/etc/config/config.json',
              `--namespace=${namespace}`,
              `--helper-image=${image}`,
            ],
            ports: [{ name: 'health', containerPort: 8080, protocol: 'TCP' }],
            readinessProbe: {
              httpGet: { path: '/ready', port: 'health' },
              periodSeconds: 3,
              timeoutSeconds: 3,
            },
            resources: { requests: { cpu: '10m', memory: '32Mi' } },
            volumeMounts: [configMount],
          },
          ...(retainsVolumes(cluster) ? [ephemeralVolumesSidecar] : []),
        ],
        volumes: [{ name: configMount.name, configMap: { name: configName } }],
      },
    },
  },
})

export const renderStorageClass = (cluster: Cluster): KubernetesObject => ({
  apiVersion: 'storage.k8s.io/v1',
  kind: 'StorageClass',
  // Unlike hostPath, a `local` volume honours the pod's fsGroup, and the kubelet never replaces a
  // missing one with an empty directory.
  metadata: {
    name: storageClassName,
    annotations: { [defaultClassAnnotation]: 'true', defaultVolumeType: 'local' },
  },
  provisioner: provisionerName,
  volumeBindingMode: 'WaitForFirstConsumer',
  reclaimPolicy: getReclaimPolicy(cluster),
})

/** local-path-provisioner and its StorageClass: volumes in directories on the nodes. */
export const localStorage: Addon = {
  isOn: ({ addons }) => addons?.localStorage === true,
  objects: (cluster) => [
    // The helper pods mount a directory of the node.
    {
      apiVersion: 'v1',
      kind: 'Namespace',
      metadata: {
        name: namespace,
        labels: { 'pod-security.kubernetes.io/enforce': 'privileged' },
      },
    },
    account,
    ...permissions,
    renderConfig(cluster),
    renderProvisioner(cluster),
    renderStorageClass(cluster),
  ],
}
