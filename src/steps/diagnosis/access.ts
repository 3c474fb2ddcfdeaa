// Explains missing permissions and damaged objects, and names the command that repairs them. The
// command adds what is missing, and leaves in place what the owner has added.

import type { KubernetesClient, KubernetesObject } from '../../client/kubernetes.js'
import type {
  BindingSubject,
  RbacRole,
  RoleBinding,
} from '../../client/kubernetes-authorization.js'
import { formatObjectName } from '../../client/kubernetes-object.js'
import { formatShellCommand } from '../../machine/process.js'
import { type Cluster, controlPlanes } from '../../model/cluster.js'
import { formatHint } from '../../model/hint-context.js'
import type { Diagnosis } from '../../model/problem.js'
import { findObject } from '../../observe/api-health.js'
import {
  type Damage,
  describeDamage,
  findDamage,
  findDamagedObjects,
  listInstalledObjects,
} from '../../observe/damaged-objects.js'
import {
  describeMissingPermission,
  findMissingPermissions,
  healthCheckPermissions,
  listPermissions,
  type Permission,
} from '../../observe/permissions.js'
import { findMismatchedField } from '../mismatched-field.js'

const call = { deadlineMs: 5000 }

const kubectl = (...args: string[]): string => formatShellCommand(['quorate', 'kubectl', ...args])

const toObjectArguments = ({ kind, metadata: { name, namespace } }: KubernetesObject): string[] => [
  kind.toLowerCase(),
  name,
  ...(namespace ? ['-n', namespace] : []),
]

const toSubjectFlag = ({ kind, name, namespace }: BindingSubject): string =>
  kind === 'ServiceAccount'
    ? `--serviceaccount=${namespace}:${name}`
    : `--${kind.toLowerCase()}=${name}`

/** `create` is the command that creates the object. The role of a binding cannot be changed. */
const adviseOnDamage = (damage: Damage, create: string): string => {
  const target = toObjectArguments(damage.object)

  switch (damage.kind) {
    case 'other-role':
      return `${kubectl('delete', ...target)} && ${create}`
    case 'subjects':
      return kubectl('set', 'subject', ...target, ...damage.subjects.map(toSubjectFlag))
    case 'rules': {
      const patch = damage.rules.map((value) => ({ op: 'add', path: '/rules/-', value }))
      return kubectl('patch', ...target, '--type=json', '-p', JSON.stringify(patch))
    }
    default:
      return create
  }
}

/** `apply` puts back what was only removed. Any other change is an edit, which it keeps. */
const isRepairedByApply = ({ kind, object, live }: Damage): boolean => {
  if (kind === 'missing' || kind === 'keys') return true

  const field = kind === 'rules' ? 'rules' : 'subjects'
  return kind !== 'other-role' && findMismatchedField(object[field], live?.[field]) === undefined
}

const adviseOnInstalled = (damage: Damage): string =>
  isRepairedByApply(damage) ? '{apply}' : adviseOnDamage(damage, '{apply}')

/** Undefined if `apply` repairs all damaged objects, as the hint of the problem says. */
export const diagnoseDamagedObjects = async (
  client: KubernetesClient,
  cluster: Cluster,
): Promise<Diagnosis | undefined> => {
  const damages = await findDamagedObjects(client, cluster, call)
  const edited = damages.find((damage) => !isRepairedByApply(damage))
  if (!edited) return undefined

  return {
    causes: [{ text: `somebody has edited ${formatObjectName(edited.object)}` }],
    hint: formatHint(adviseOnInstalled(edited)),
  }
}

const referToClusterRole = ({ apiVersion }: RoleBinding, name: string): RbacRole => ({
  apiVersion,
  kind: 'ClusterRole',
  metadata: { name },
})

/** The owner has restricted anonymous users on purpose, so the default binding stays as it is. */
const adviseOnHealthChecks = async (
  client: KubernetesClient,
  binding: RoleBinding,
): Promise<string> => {
  const name = 'quorate:health-checks'
  const leftovers = await Promise.all([
    findObject(client, referToClusterRole(binding, name), call),
    findObject(client, { ...binding, metadata: { name } }, call),
  ])

  const commands = [
    ...leftovers.flatMap((object) =>
      object ? kubectl('delete', ...toObjectArguments(object)) : [],
    ),
    kubectl('create', 'clusterrole', name, '--verb=get', '--non-resource-url=/livez,/readyz'),
    kubectl(
      'create',
      'clusterrolebinding',
      name,
      `--clusterrole=${name}`,
      '--user=system:anonymous',
    ),
  ]
  return `allow anonymous users only the health checks: ${commands.join(' && ')}`
}

const adviseOnBinding = (cluster: Cluster, binding: RoleBinding, damage: Damage): string => {
  const name = formatObjectName(binding)
  if (listInstalledObjects(cluster).some((object) => formatObjectName(object) === name)) {
    return adviseOnInstalled(damage)
  }

  const flags = [
    `--clusterrole=${binding.roleRef.name}`,
    ...(binding.subjects ?? []).map(toSubjectFlag),
  ]
  return adviseOnDamage(damage, kubectl('create', ...toObjectArguments(binding), ...flags))
}

const autoUpdateAnnotation = 'rbac.authorization.kubernetes.io/autoupdate'

/** Only an API server knows all rules of a default role. It restores them when it starts. */
const adviseOnRole = (cluster: Cluster, role: KubernetesObject | undefined): string | undefined => {
  const [controlPlane] = controlPlanes(cluster)
  if (!controlPlane) return undefined

  const commands = [`quorate machine reboot ${controlPlane.name}`]
  if (role?.metadata.annotations?.[autoUpdateAnnotation] === 'false') {
    commands.unshift(kubectl('annotate', ...toObjectArguments(role), `${autoUpdateAnnotation}-`))
  }

  return `an API server restores the role when it starts: ${commands.join(' && ')}`
}

const explainPermission = async (
  client: KubernetesClient,
  cluster: Cluster,
  permission: Permission,
): Promise<{ reason: string; advice: string | undefined }> => {
  const { binding } = permission
  const roleName = binding.roleRef.name
  const [damage, role] = await Promise.all([
    findDamage(client, binding, call),
    findObject(client, referToClusterRole(binding, roleName), call),
  ])

  const reason = damage
    ? describeDamage(damage)
    : `ClusterRole ${roleName} ${role ? 'does not allow it' : 'is missing'}`
  if (healthCheckPermissions.includes(permission)) {
    return { reason, advice: await adviseOnHealthChecks(client, binding) }
  }

  const advice = damage ? adviseOnBinding(cluster, binding, damage) : adviseOnRole(cluster, role)
  return { reason, advice }
}

/**
 * Explains the first missing permission that can make this check fail. An observed cluster gets no
 * hint. Throws the client's errors.
 */
export const diagnosePermissions = async (
  client: KubernetesClient,
  cluster: Cluster,
  checkId: string,
): Promise<Diagnosis | undefined> => {
  const suspects = listPermissions(cluster).filter(
    ({ affects }) => checkId === 'cluster/controllers' || affects?.includes(checkId),
  )
  const [permission] = await findMissingPermissions(client, suspects, call)
  if (!permission) return undefined

  const { reason, advice } = await explainPermission(client, cluster, permission)
  const causes = [{ text: `${describeMissingPermission(permission)}, because ${reason}` }]
  return advice && !cluster.observed ? { causes, hint: formatHint(advice) } : { causes }
}
