// Finds the objects that need a loaded image: pods, and workloads that may still create pods.

import type { Controller } from '../../client/kubernetes-controller.js'
import {
  getApplicationName,
  getControllerRef,
  type Pod,
  type PodTemplate,
} from '../../client/kubernetes-pod.js'
import { type ApiAccess, queryApiServer } from '../../drain/access.js'
import type { LoadedImage } from '../../image/loaded.js'
import { isDigest, nameByDigest, normalizeImageName } from '../../image/reference.js'
import { type Problem, problem } from '../../model/problem.js'

/** A pod, or an object with a pod template. */
type PodSource = Pod & Controller & PodTemplate

interface ImageUser {
  /** Kind namespace/name. */
  name: string
  references: string[]
}

const collectionPaths = {
  Deployment: '/apis/apps/v1/deployments',
  StatefulSet: '/apis/apps/v1/statefulsets',
  DaemonSet: '/apis/apps/v1/daemonsets',
  ReplicaSet: '/apis/apps/v1/replicasets',
  ReplicationController: '/api/v1/replicationcontrollers',
  CronJob: '/apis/batch/v1/cronjobs',
  Job: '/apis/batch/v1/jobs',
  PodTemplate: '/api/v1/podtemplates',
  Pod: '/api/v1/pods',
}

const maxNamedUsers = 10

const mayStartContainers = (object: PodSource): boolean => {
  const { kind, metadata, spec, status } = object
  if (metadata.deletionTimestamp) return false
  if (kind === 'Pod') return status?.phase !== 'Succeeded' && status?.phase !== 'Failed'

  if (kind === 'Job') {
    const conditions = (status?.conditions ?? []).filter((condition) => condition.status === 'True')
    return !conditions.some(({ type }) => type === 'Complete' || type === 'Failed')
  }

  // A Deployment keeps its earlier revisions as ReplicaSets without replicas.
  const isRevision = getControllerRef(object)?.kind === 'Deployment'
  return !isRevision || spec?.replicas !== 0
}

const listReferences = ({ spec, template }: PodSource): string[] => {
  const podTemplate = template ?? spec?.template ?? spec?.jobTemplate?.spec?.template
  const { containers = [], initContainers = [], volumes = [] } = podTemplate?.spec ?? spec ?? {}

  return [
    ...[...initContainers, ...containers].flatMap(({ image }) => image ?? []),
    ...volumes.flatMap(({ image }) => image?.reference ?? []),
  ]
}

/** Pods and revisions are named after their controller, because that is what the user changes. */
const getUserName = (object: PodSource): string => {
  const { kind, metadata } = object
  const controllerKind = getControllerRef(object)?.kind
  const isStaticPod = controllerKind === 'Node'
  const isDerived = kind === 'Pod' ? !isStaticPod : controllerKind === 'Deployment'
  if (isDerived) return getApplicationName(object)

  return `${kind} ${metadata.namespace}/${metadata.name}`
}

const listImageUsers = async (access: ApiAccess): Promise<ImageUser[]> => {
  const queries = Object.entries(collectionPaths).map(async ([kind, path]) => {
    const { items } = await queryApiServer(access, (client) => client.list<PodSource>(path))

    // The items of a list have no kind.
    return items
      .map((item) => ({ ...item, kind }))
      .filter(mayStartContainers)
      .map((object) => ({ name: getUserName(object), references: listReferences(object) }))
  })

  return (await Promise.all(queries)).flat()
}

/** A reference is a tag, the digest of the index or of one platform, or a bare image ID. */
const provides = ({ name, digest, parts }: LoadedImage, reference: string): boolean => {
  if (isDigest(reference)) return parts.includes(reference)

  const names = [name, ...[digest, ...parts].map((part) => nameByDigest(name, part))]
  return names.includes(normalizeImageName(reference) ?? '')
}

const formatUsers = (names: readonly string[]): string => {
  const suffix = names.length > maxNamedUsers ? ` and ${names.length - maxNamedUsers} more` : ''
  return names.slice(0, maxNamedUsers).join(', ') + suffix
}

/**
 * Returns image-in-use for each of `images` that an object needs: without a registry, its pods
 * could not start. A digest that one of the `remainingImages` also has stays available.
 */
export const validateImagesUnused = async (
  access: ApiAccess,
  images: readonly LoadedImage[],
  remainingImages: readonly LoadedImage[],
): Promise<Problem[]> => {
  if (!(await access.api(5000))) {
    const name = images.map((image) => image.name).join(', ')
    return [problem('image-in-use', { name, users: 'unknown, because no API server responds' })]
  }

  const users = await listImageUsers(access)

  return images.flatMap((image) => {
    const isLost = (reference: string): boolean =>
      provides(image, reference) && !remainingImages.some((other) => provides(other, reference))

    const names = users.filter(({ references }) => references.some(isLost)).map(({ name }) => name)
    if (names.length === 0) return []

    return [problem('image-in-use', { name: image.name, users: formatUsers([...new Set(names)]) })]
  })
}
