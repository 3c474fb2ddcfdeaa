import type { NodeClient } from './access.js'

interface Reference {
  name?: string
  optional?: boolean
}

interface Container {
  env?: { valueFrom?: { configMapKeyRef?: Reference; secretKeyRef?: Reference } }[]
  envFrom?: { configMapRef?: Reference; secretRef?: Reference }[]
}

interface Volume {
  name: string
  configMap?: Reference
  secret?: { secretName?: string; optional?: boolean }
  projected?: { sources?: { configMap?: Reference; secret?: Reference }[] }
}

export interface PodTemplate {
  metadata?: { labels?: Record<string, string>; annotations?: Record<string, string> }
  spec: { containers?: Container[]; initContainers?: Container[]; volumes?: Volume[] }
}

const listRequiredNames = (references: readonly (Reference | undefined)[]): string[] => {
  const names = new Set<string>()
  for (const reference of references) {
    if (reference?.name && !reference.optional) names.add(reference.name)
  }

  return [...names]
}

/** The names of the objects without which the kubelet does not start a pod. */
const listReferences = ({ spec }: PodTemplate): Record<'ConfigMap' | 'Secret', string[]> => {
  const containers = [...(spec.containers ?? []), ...(spec.initContainers ?? [])]
  const envValues = containers.flatMap(({ env = [] }) => env.map(({ valueFrom }) => valueFrom))
  const envSources = containers.flatMap(({ envFrom = [] }) => envFrom)
  const volumes = spec.volumes ?? []
  const projectedSources = volumes.flatMap((volume) => volume.projected?.sources ?? [])

  return {
    ConfigMap: listRequiredNames([
      ...envValues.map((value) => value?.configMapKeyRef),
      ...envSources.map((source) => source.configMapRef),
      ...[...volumes, ...projectedSources].map((source) => source.configMap),
    ]),
    Secret: listRequiredNames([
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
 * Names a ConfigMap or Secret that a new pod needs and that does not exist. A running pod keeps its
 * copy, so the problem would show only after an eviction.
 */
export const findMissingReference = async (
  client: NodeClient,
  namespace: string,
  template: PodTemplate,
): Promise<string | undefined> => {
  for (const [kind, names] of Object.entries(listReferences(template))) {
    for (const name of names) {
      const path = await client.getObjectPath({
        apiVersion: 'v1',
        kind,
        metadata: { name, namespace },
      })
      const { status } = await client.raw('GET', path, { headers: metadataOnly })
      if (status === 404) return `the ${kind} ${name} does not exist`
    }
  }

  return undefined
}
