// Collects the evidence for the CIS Kubernetes Benchmark from the machines, the API and etcd. A
// hosted control plane runs as pods of another cluster, so its flags come from the pod specs.

import { mapWithConcurrency } from '../../base/concurrency.js'
import type { RoleBinding } from '../../client/kubernetes-authorization.js'
import type { KubernetesObject } from '../../client/kubernetes-object.js'
import type { LivePod } from '../../client/kubernetes-pod.js'
import { type HostedComponent, hostedNamespace } from '../../features/hosted/render/names.js'
import type { Machine } from '../../machine/machine.js'
import {
  type Cluster,
  controlPlanes,
  etcdMachines,
  type MachineSpec,
  nodes,
} from '../../model/cluster.js'
import type { ApiServerPool } from '../api-server-pool.js'
import type { Connections } from '../connections.js'
import { parseComponentFlags, readComponentConfigs } from './components.js'
import {
  type CisComponentName,
  type CisFacts,
  type ComponentConfig,
  type SourceResult,
  toSourceResult,
} from './facts.js'
import { readFileModes } from './file-modes.js'
import { countSecretsByProvider } from './stored-secrets.js'

export interface CisSources {
  cluster: Cluster
  ca: string
  machine(name: string): Pick<Machine, 'sh' | 'exec'>
  connections: Pick<Connections, 'anyServer' | 'etcd' | 'host'>
  signal: AbortSignal
}

const deadlineMs = 10_000
const concurrency = 16

const listObjects = async <T>(
  api: ApiServerPool,
  path: string,
  abortSignal: AbortSignal,
): Promise<T[]> =>
  (await api.request((client, signal) => client.list<T>(path, { deadlineMs, signal }), abortSignal))
    .items

const listHostedInstances = (
  pods: SourceResult<LivePod[]>,
  component: HostedComponent,
): SourceResult<ComponentConfig>[] => {
  if ('error' in pods) return [pods]

  const instances = pods.value
    .filter(
      ({ metadata, status }) =>
        metadata.labels?.['app.kubernetes.io/name'] === component && status?.phase === 'Running',
    )
    .map(({ metadata, spec: { containers } }) => {
      const { command = [], args = [] } = containers[0] ?? {}
      return {
        source: metadata.name,
        value: { flags: parseComponentFlags([...command, ...args]), files: {} },
      }
    })

  return instances.length > 0
    ? instances
    : [{ source: pods.source, error: `${component} does not run` }]
}

const observeMachines = async ({
  cluster,
  machine,
  connections: { host },
  signal,
}: CisSources): Promise<Pick<CisFacts, 'components' | 'files'>> => {
  const options = { timeoutMs: deadlineMs, signal }
  const members = etcdMachines(cluster)
  const machineResults = await mapWithConcurrency(
    [...new Set([...nodes(cluster), ...members])],
    concurrency,
    async (spec) => {
      const components = await toSourceResult(
        spec.name,
        readComponentConfigs(machine(spec.name), options),
      )
      if ('error' in components) return { spec, components, files: components }

      const etcdData = members.includes(spec) ? components.value.etcd?.flags['data-dir'] : undefined
      return {
        spec,
        components,
        files: await toSourceResult(
          spec.name,
          readFileModes(machine(spec.name), etcdData, options),
        ),
      }
    },
  )

  const listInstances = (
    machines: readonly MachineSpec[],
    name: CisComponentName,
    { isOptional = false } = {},
  ): SourceResult<ComponentConfig>[] =>
    machineResults.flatMap(({ spec, components }): SourceResult<ComponentConfig>[] => {
      if (!machines.includes(spec)) return []
      if ('error' in components) return [components]

      const value = components.value[name]
      if (value) return [{ source: spec.name, value }]

      return isOptional ? [] : [{ source: spec.name, error: `${name} does not run` }]
    })

  const pods =
    host &&
    (await toSourceResult(
      'host cluster',
      listObjects<LivePod>(
        host,
        `/api/v1/namespaces/${hostedNamespace(cluster.name)}/pods`,
        signal,
      ),
    ))

  const listControlPlaneInstances = (name: HostedComponent): SourceResult<ComponentConfig>[] =>
    pods ? listHostedInstances(pods, name) : listInstances(controlPlanes(cluster), name)

  return {
    components: {
      'kube-apiserver': listControlPlaneInstances('kube-apiserver'),
      'kube-controller-manager': listControlPlaneInstances('kube-controller-manager'),
      'kube-scheduler': listControlPlaneInstances('kube-scheduler'),
      etcd: listInstances(members, 'etcd'),
      kubelet: listInstances(nodes(cluster), 'kubelet'),
      'kube-proxy': listInstances(nodes(cluster), 'kube-proxy', { isOptional: true }),
    },
    files: machineResults.map(({ files }) => files),
  }
}

const readKubeletConfig = async (
  api: ApiServerPool,
  node: string,
  abortSignal: AbortSignal,
): Promise<Record<string, unknown>> => {
  const path = `/api/v1/nodes/${node}/proxy/configz`
  const { kubeletconfig } = await api.request(
    (client, signal) =>
      client.get<{ kubeletconfig: Record<string, unknown> }>(path, { deadlineMs, signal }),
    abortSignal,
  )

  return kubeletconfig
}

const listNamespaces = async (api: ApiServerPool, signal: AbortSignal) => {
  const namespaces = await listObjects<KubernetesObject>(api, '/api/v1/namespaces', signal)
  return namespaces.map(({ metadata: { name, labels } }) => ({
    name,
    enforce: labels?.['pod-security.kubernetes.io/enforce'],
  }))
}

const listAdminBindings = async (api: ApiServerPool, signal: AbortSignal) => {
  const path = '/apis/rbac.authorization.k8s.io/v1/clusterrolebindings'
  const bindings = await listObjects<RoleBinding>(api, path, signal)

  return bindings
    .filter(({ roleRef }) => roleRef.name === 'cluster-admin')
    .map(({ metadata, subjects = [] }) => ({
      name: metadata.name,
      subjects: subjects.map(({ kind, name, namespace }) =>
        namespace ? `${kind} ${namespace}/${name}` : `${kind} ${name}`,
      ),
    }))
}

const listDaemonSetNames = async (api: ApiServerPool, signal: AbortSignal): Promise<string[]> => {
  const daemonSets = await listObjects<KubernetesObject>(api, '/apis/apps/v1/daemonsets', signal)
  return daemonSets.map(({ metadata }) => metadata.name)
}

const observeApi = async (
  sources: CisSources,
): Promise<Pick<CisFacts, 'kubelets' | 'namespaces' | 'administrators' | 'daemonSets'>> => {
  const { cluster, connections, signal } = sources
  const api = connections.anyServer

  const [namespaces, administrators, daemonSets, kubelets] = await Promise.all([
    toSourceResult('API', listNamespaces(api, signal)),
    toSourceResult('API', listAdminBindings(api, signal)),
    toSourceResult('API', listDaemonSetNames(api, signal)),
    mapWithConcurrency(nodes(cluster), concurrency, ({ name }) =>
      toSourceResult(name, readKubeletConfig(api, name, signal)),
    ),
  ])

  return { kubelets, namespaces, administrators, daemonSets }
}

/**
 * Changes nothing. If a source fails, its error is
 * recorded in the facts.
 */
export const observeCis = async (sources: CisSources): Promise<CisFacts> => {
  const { cluster, ca, connections, signal } = sources
  const [machines, api] = await Promise.all([observeMachines(sources), observeApi(sources)])

  const [apiServerFlags] = machines.components['kube-apiserver'].flatMap((response) =>
    'value' in response ? [response.value.flags] : [],
  )
  const prefix = apiServerFlags?.['etcd-prefix'] ?? cluster.etcd.external?.prefix ?? '/registry'
  const members = connections.etcd.map(({ client }) => client)
  const secrets = await toSourceResult(
    'etcd',
    countSecretsByProvider(members, prefix, { deadlineMs, signal }),
  )

  signal.throwIfAborted()
  return { cluster, ca, ...machines, ...api, secrets }
}
