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

const required = (references: readonly (Reference | undefined)[]): string[] => [
  ...new Set(
    references.flatMap((reference) =>
      reference?.name && !reference.optional ? [reference.name] : [],
    ),
  ),
]

/** The names of the objects without which the kubelet does not start a pod. */
const referencesOf = ({ spec }: PodTemplate): Record<'ConfigMap' | 'Secret', string[]> => {
  const containers = [...(spec.containers ?? []), ...(spec.initContainers ?? [])]
  const values = containers.flatMap(({ env = [] }) => env.map(({ valueFrom }) => valueFrom))
  const lists = containers.flatMap(({ envFrom = [] }) => envFrom)
  const volumes = spec.volumes ?? []
  const projected = volumes.flatMap((volume) => volume.projected?.sources ?? [])

  return {
    ConfigMap: required([
      ...values.map((value) => value?.configMapKeyRef),
      ...lists.map((list) => list.configMapRef),
      ...[...volumes, ...projected].map((source) => source.configMap),
    ]),
    Secret: required([
      ...values.map((value) => value?.secretKeyRef),
      ...lists.map((list) => list.secretRef),
      ...projected.map((source) => source.secret),
      ...volumes.map(({ secret }) =>
        secret?.secretName ? { ...secret, name: secret.secretName } : undefined,
      ),
    ]),
  }
}

/** The content of a Secret stays in the cluster. */
const metadataOnly = { accept: 'application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1' }

/**
 * Names a ConfigMap or Secret that a new pod needs and that does not exist. A running pod keeps its
 * copy.
 */
export const missingReference = async (
  client: NodeClient,
  namespace: string,
  template: PodTemplate,
): Promise<string | undefined> => {
  for (const [kind, names] of Object.entries(referencesOf(template))) {
    for (const name of names) {
      const path = await client.pathOf({ apiVersion: 'v1', kind, metadata: { name, namespace } })
      if ((await client.raw('GET', path, { headers: metadataOnly })).status === 404) {
        return `the ${kind} ${name} does not exist`
      }
    }
  }

  return undefined
}
