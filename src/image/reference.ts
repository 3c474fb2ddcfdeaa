/**
 * The name of an image, with the defaults of Docker and Kubernetes filled in. It has a tag, a
 * digest or both.
 */
export interface ImageReference {
  /** Host and optional port: docker.io, localhost:5000. */
  registry: string
  repository: string
  tag?: string
  digest?: string
}

// The grammar of github.com/distribution/reference, which containerd and the kubelet use.
const hostPattern = /^([a-z0-9]([a-z0-9.-]*[a-z0-9])?|\[[0-9a-f:]+\])(:\d{1,5})?$/i
const componentPattern = /^[a-z0-9]+(([._]|__|-+)[a-z0-9]+)*$/
const tagPattern = /^\w[\w.-]{0,127}$/
const maxNameLength = 255

export const isDigest = (text: unknown): text is string =>
  typeof text === 'string' && /^sha256:[0-9a-f]{64}$/.test(text)

/** `nginx` is docker.io/library/nginx:latest. Undefined if the text is not the name of an image. */
export const parseImageName = (text: string): ImageReference | undefined => {
  const [, name = '', tag, digest] = /^([^@]+?)(?::([^:/@]+))?(?:@(.+))?$/.exec(text) ?? []
  if (name.length > maxNameLength) return undefined

  const [first = '', ...rest] = name.split('/')
  const hasRegistry = rest.length > 0 && (/[.:]/.test(first) || first === 'localhost')
  const registry = !hasRegistry || first === 'index.docker.io' ? 'docker.io' : first
  const path = hasRegistry ? rest : [first, ...rest]
  if (!hostPattern.test(registry) || !path.every((component) => componentPattern.test(component))) {
    return undefined
  }
  if (tag !== undefined && !tagPattern.test(tag)) return undefined
  if (digest !== undefined && !isDigest(digest)) return undefined

  const isOfficialImage = registry === 'docker.io' && path.length === 1
  const repository = (isOfficialImage ? ['library', ...path] : path).join('/')

  return {
    registry,
    repository,
    ...(digest ? { digest } : { tag: 'latest' }),
    ...(tag ? { tag } : {}),
  }
}

/**
 * The name as containerd stores it. Like containerd, it ignores the tag of a name with a digest.
 */
export const formatImageName = ({ registry, repository, tag, digest }: ImageReference): string =>
  `${registry}/${repository}${digest ? `@${digest}` : `:${tag}`}`

/** Expands an image name to its full form. Undefined if the text is not an image name. */
export const normalizeImageName = (text: string): string | undefined => {
  const reference = parseImageName(text)
  return reference && formatImageName(reference)
}

/** The name by which pods request exactly this content. */
export const nameByDigest = (name: string, digest: string): string =>
  `${name.replace(/(@.*|:[^:/]+)$/, '')}@${digest}`

const stripPort = (registry: string): string => registry.replace(/:\d+$/, '')

export const isLoopbackRegistry = (registry: string): boolean =>
  /^(localhost|127(\.\d{1,3}){3}|\[::1\])$/.test(stripPort(registry))

/**
 * `allowed` is the value of $QUORATE_REGISTRIES: hosts with an optional port, separated by commas.
 * Without a value, all are allowed.
 */
export const isRegistryAllowed = (registry: string, allowed: string | undefined): boolean =>
  !allowed ||
  allowed.split(',').some((entry) => [registry, stripPort(registry)].includes(entry.trim()))
