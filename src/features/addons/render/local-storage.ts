import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import type { Cluster } from '../../../model/cluster.js'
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
const directory = '/opt/local-path-provisioner'
const labels = { app: name }
/** The image also has sh, mkdir and rm, for the pods that create and delete the directories. */
const image = 'docker.io/rancher/local-path-provisioner:v0.0.37'

export const defaultClassAnnotation = 'storageclass.kubernetes.io/is-default-class'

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

const config: KubernetesObject = {
  apiVersion: 'v1',
  kind: 'ConfigMap',
  metadata: { name: 'local-path-config', namespace },
  data: {
    'config.json': JSON.stringify({
      nodePathMap: [{ node: 'DEFAULT_PATH_FOR_NON_LISTED_NODES', paths: [directory] }],
    }),
    'helperPod.yaml': JSON.stringify(helperPod),
    // A pod may run as any user.
    setup: 'exec mkdir -p -m 0777 -- "$VOL_DIR"\n',
    teardown: 'exec rm -rf -- "$VOL_DIR"\n',
  },
}

/**
 * The provisioner has no leader election, so only one replica may run. Existing volumes work
 * without it.
 */
const renderDeployment = (cluster: Cluster): KubernetesObject => ({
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
            volumeMounts: [{ name: 'config-volume', mountPath: '/etc/config/', readOnly: true }],
          },
        ],
        volumes: [{ name: 'config-volume', configMap: { name: config.metadata.name } }],
      },
    },
  },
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
    config,
    renderDeployment(cluster),
    {
      apiVersion: 'storage.k8s.io/v1',
      kind: 'StorageClass',
      // Unlike hostPath, a `local` volume honours the pod's fsGroup, and the kubelet never
      // replaces a missing one with an empty directory.
      metadata: {
        name: 'local-path',
        annotations: { [defaultClassAnnotation]: 'true', defaultVolumeType: 'local' },
      },
      provisioner: 'rancher.io/local-path',
      volumeBindingMode: 'WaitForFirstConsumer',
      reclaimPolicy: 'Delete',
    },
  ],
}
