import { getOrCreate } from '../base/get-or-create.js'
import type { ConfigMap } from '../client/kubernetes-config.js'
import type { ConfigReference } from '../client/kubernetes-container.js'
import type { PodTemplateSpec } from '../client/kubernetes-pod-spec.js'
import { admissionTimeoutMs, type NodeClient } from './access.js'

/** The required keys of each object, by its name. */
type RequiredKeys = Map<string, Set<string>>

const listRequiredKeys = (references: readonly (ConfigReference | undefined)[]): RequiredKeys => {
  const keysByName: RequiredKeys = new Map()
  for (const reference of references) {
    if (!reference?.name || reference.optional) continue

    const keys = getOrCreate(keysByName, reference.name, () => new Set())
    for (const { key } of [reference, ...(reference.items ?? [])]) {
      if (key) keys.add(key)
    }
  }

  return keysByName
}

/** The objects without which the kubelet does not start a pod. */
const listReferences = ({
  spec,
}: PodTemplateSpec): Record<'ConfigMap' | 'Secret', RequiredKeys> => {
  const containers = [...(spec?.containers ?? []), ...(spec?.initContainers ?? [])]
  const envValues = containers.flatMap(({ env = [] }) => env.map(({ valueFrom }) => valueFrom))
  const envSources = containers.flatMap(({ envFrom = [] }) => envFrom)
  const volumes = spec?.volumes ?? []
  const projectedSources = volumes.flatMap((volume) => volume.projected?.sources ?? [])

  return {
    ConfigMap: listRequiredKeys([
      ...envValues.map((value) => value?.configMapKeyRef),
      ...envSources.map((source) => source.configMapRef),
      ...[...volumes, ...projectedSources].map((source) => source.configMap),
    ]),
    Secret: listRequiredKeys([
      ...envValues.map((value) => value?.secretKeyRef),
      ...envSources.map((source) => source.secretRef),
      ...projectedSources.map((source) => source.secret),
      ...volumes.map(({ secret }) =>
        secret?.secretName ? { ...secret, name: secret.secretName } : undefined,
      ),
    ]),
  }
}

/** Requests only metadata, so that the content of a Secret never leaves the cluster. */
const metadataOnly = { accept: 'application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1' }

/**
 * Tests for keys without reading their values: a JSON patch fails if it moves a key that does not
 * exist. The patch is a dry run, and would change nothing anyway.
 */
const lacksAnyKey = async (client: NodeClient, path: string, keys: string[]): Promise<boolean> => {
  const { status, body } = await client.raw('PATCH', `${path}?dryRun=All`, {
    headers: { ...metadataOnly, 'content-type': 'application/json-patch+json' },
    body: keys.map((key) => ({ op: 'move', from: `/data/${key}`, path: `/data/${key}` })),
    deadlineMs: admissionTimeoutMs,
  })

  // An admission policy can respond with the same status, but then gives a cause.
  return status === 422 && !/denied|"causes"/.test(body.toString('utf8'))
}

const findMissingSecretKey = async (
  client: NodeClient,
  path: string,
  keys: string[],
): Promise<string | undefined> => {
  if (!(await lacksAnyKey(client, path, keys))) return undefined

  for (const key of keys) {
    if (await lacksAnyKey(client, path, [key])) return key
  }

  return undefined
}

const findMissingConfigMapKey = async (
  client: NodeClient,
  path: string,
  keys: string[],
): Promise<string | undefined> => {
  const configMap = await client.find<ConfigMap>(path)
  const presentKeys = Object.keys({ ...configMap?.data, ...configMap?.binaryData })

  return keys.find((key) => !presentKeys.includes(key))
}

/**
 * Names a ConfigMap or Secret, or a key in one, that a new pod needs and that does not exist. A
 * running pod keeps its copy, so the problem would show only after an eviction.
 */
export const findMissingReference = async (
  client: NodeClient,
  namespace: string,
  template: PodTemplateSpec,
): Promise<string | undefined> => {
  for (const [kind, keysByName] of Object.entries(listReferences(template))) {
    const findMissingKey = kind === 'Secret' ? findMissingSecretKey : findMissingConfigMapKey

    for (const [name, keys] of keysByName) {
      const path = await client.getObjectPath({
        apiVersion: 'v1',
        kind,
        metadata: { name, namespace },
      })
      const { status } = await client.raw('GET', path, { headers: metadataOnly })
      if (status === 404) return `the ${kind} ${name} does not exist`
      if (status !== 200 || keys.size === 0) continue

      const key = await findMissingKey(client, path, [...keys])
      if (key !== undefined) return `the ${kind} ${name} has no key ${key}`
    }
  }

  return undefined
}
