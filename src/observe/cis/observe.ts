import { mapFewAtOnce } from '../../base/few-at-once.js'
import type { KubernetesObject } from '../../client/kubernetes-object.js'
import { type HostedComponent, hostedNamespace } from '../../features/hosted/render/names.js'
import type { Machine } from '../../machine/machine.js'
import {
  type Cluster,
  controlPlanes,
  etcdMachines,
  type MachineSpec,
  nodes,
} from '../../model/cluster.js'
import type { Connections } from '../connections.js'
import type { FirstResponse } from '../first-answer.js'
import { answerOf, type CisFacts, type Program, type ProgramName, type Response } from './facts.js'
import { fileModesOn } from './file-modes.js'
import { flagsOf, programsOn } from './programs.js'
import { storedSecrets } from './stored-secrets.js'

export interface CisSources {
  cluster: Cluster
  ca: string
  machine(name: string): Pick<Machine, 'sh' | 'exec'>
  connections: Pick<Connections, 'anyServer' | 'etcd' | 'host'>
  signal: AbortSignal
}

type Pod = KubernetesObject & {
  spec: { containers: { command?: string[]; args?: string[] }[] }
  status?: { phase?: string }
}

type RoleBinding = KubernetesObject & {
  roleRef: { name: string }
  subjects?: { kind: string; name: string; namespace?: string }[]
}

const deadlineMs = 10_000
const atOnce = 16

const list = async <T>(api: FirstResponse, path: string, stop: AbortSignal): Promise<T[]> =>
  (await api.ask((client, signal) => client.list<T>(path, { deadlineMs, signal }), stop)).items

const hostedPrograms = (pods: Response<Pod[]>, component: HostedComponent): Response<Program>[] => {
  if ('error' in pods) return [pods]

  const running = pods.value
    .filter(
      ({ metadata, status }) =>
        metadata.labels?.['app.kubernetes.io/name'] === component && status?.phase === 'Running',
    )
    .map(({ metadata, spec: { containers } }) => {
      const { command = [], args = [] } = containers[0] ?? {}
      return { source: metadata.name, value: { flags: flagsOf([...command, ...args]), files: {} } }
    })

  return running.length > 0
    ? running
    : [{ source: pods.source, error: `${component} does not run` }]
}

const observeMachines = async ({
  cluster,
  machine,
  connections: { host },
  signal,
}: CisSources): Promise<Pick<CisFacts, 'programs' | 'files'>> => {
  const options = { timeoutMs: deadlineMs, signal }
  const members = etcdMachines(cluster)
  const seen = await mapFewAtOnce(
    [...new Set([...nodes(cluster), ...members])],
    atOnce,
    async (spec) => {
      const programs = await answerOf(spec.name, programsOn(machine(spec.name), options))
      if ('error' in programs) return { spec, programs, files: programs }

      const etcdData = members.includes(spec) ? programs.value.etcd?.flags['data-dir'] : undefined
      return {
        spec,
        programs,
        files: await answerOf(spec.name, fileModesOn(machine(spec.name), etcdData, options)),
      }
    },
  )

  const on = (
    machines: readonly MachineSpec[],
    name: ProgramName,
    { isOptional = false } = {},
  ): Response<Program>[] =>
    seen.flatMap(({ spec, programs }): Response<Program>[] => {
      if (!machines.includes(spec)) return []
      if ('error' in programs) return [programs]

      const value = programs.value[name]
      return value
        ? [{ source: spec.name, value }]
        : isOptional
          ? []
          : [{ source: spec.name, error: `${name} does not run` }]
    })

  const pods =
    host &&
    (await answerOf(
      'host cluster',
      list<Pod>(host, `/api/v1/namespaces/${hostedNamespace(cluster.name)}/pods`, signal),
    ))

  const component = (name: HostedComponent): Response<Program>[] =>
    pods ? hostedPrograms(pods, name) : on(controlPlanes(cluster), name)

  return {
    programs: {
      'kube-apiserver': component('kube-apiserver'),
      'kube-controller-manager': component('kube-controller-manager'),
      'kube-scheduler': component('kube-scheduler'),
      etcd: on(members, 'etcd'),
      kubelet: on(nodes(cluster), 'kubelet'),
      'kube-proxy': on(nodes(cluster), 'kube-proxy', { isOptional: true }),
    },
    files: seen.map(({ files }) => files),
  }
}

const observeApi = async (
  sources: CisSources,
): Promise<Pick<CisFacts, 'kubelets' | 'namespaces' | 'administrators' | 'daemonSets'>> => {
  const { anyServer: api } = sources.connections

  const configOf = async (node: string): Promise<Record<string, unknown>> => {
    const path = `/api/v1/nodes/${node}/proxy/configz`
    const asked = api.ask(
      (client, signal) =>
        client.get<{ kubeletconfig: Record<string, unknown> }>(path, { deadlineMs, signal }),
      sources.signal,
    )

    return (await asked).kubeletconfig
  }

  const namespaces = list<KubernetesObject>(api, '/api/v1/namespaces', sources.signal).then(
    (items) =>
      items.map(({ metadata: { name, labels } }) => ({
        name,
        enforce: labels?.['pod-security.kubernetes.io/enforce'],
      })),
  )

  const administrators = list<RoleBinding>(
    api,
    '/apis/rbac.authorization.k8s.io/v1/clusterrolebindings',
    sources.signal,
  ).then((items) =>
    items
      .filter(({ roleRef }) => roleRef.name === 'cluster-admin')
      .map(({ metadata, subjects = [] }) => ({
        name: metadata.name,
        subjects: subjects.map(
          ({ kind, name, namespace }) => `${kind} ${namespace ? `${namespace}/` : ''}${name}`,
        ),
      })),
  )

  const daemonSets = list<KubernetesObject>(api, '/apis/apps/v1/daemonsets', sources.signal).then(
    (items) => items.map(({ metadata }) => metadata.name),
  )

  const responses = await Promise.all([
    mapFewAtOnce(nodes(sources.cluster), atOnce, ({ name }) => answerOf(name, configOf(name))),
    answerOf('API', namespaces),
    answerOf('API', administrators),
    answerOf('API', daemonSets),
  ])

  return {
    kubelets: responses[0],
    namespaces: responses[1],
    administrators: responses[2],
    daemonSets: responses[3],
  }
}

/**
 * Collects the evidence for the CIS benchmark. Changes nothing. A source that fails becomes an
 * answer with its error.
 */
export const observeCis = async (sources: CisSources): Promise<CisFacts> => {
  const { cluster, ca, connections, signal } = sources
  const [machines, api] = await Promise.all([observeMachines(sources), observeApi(sources)])
  const [running] = machines.programs['kube-apiserver'].flatMap((response) =>
    'value' in response ? [response.value.flags] : [],
  )
  const prefix = running?.['etcd-prefix'] ?? cluster.etcd.external?.prefix ?? '/registry'
  const members = connections.etcd.map(({ client }) => client)
  const secrets = await answerOf('etcd', storedSecrets(members, prefix, { deadlineMs, signal }))

  signal.throwIfAborted()
  return { cluster, ca, ...machines, ...api, secrets }
}
