// Validates the user's files for control plane components (spec.controlPlane.files) and kubeadm
// patches (spec.controlPlane.patches), before they can keep a component from starting.

import { basename } from 'node:path'
import { LineCounter, parseAllDocuments } from 'yaml'
import { z } from 'zod'
import { discardError } from '../../base/trace.js'
import { encryptionFlag } from '../../features/encryption/model.js'
import { type Cluster, controlPlanes, hasEtcdPod } from '../../model/cluster.js'
import { errorAt, type FieldPath, type Finding, formatConfigPath } from '../finding.js'
import { listControlPlaneUserFiles, type UserFile } from '../flag-files.js'
import { readOrEmptySync } from '../local-files.js'
import { parsePatchName } from '../patch-name.js'
import { createLocator } from '../positions.js'
import { explainUnreadableFile } from './files.js'
import { issuerPattern, issuerRule } from './oidc.js'
import type { Rule } from './rule.js'

const buildKindSchema = (kind: string, shape: z.ZodRawShape = {}): z.ZodType =>
  z.looseObject({ apiVersion: z.string(), kind: z.literal(kind), ...shape })

const probePaths = ['/livez', '/readyz']

const anonymous = z
  .looseObject({
    enabled: z.boolean().optional(),
    conditions: z.array(z.looseObject({ path: z.string() })).optional(),
  })
  .refine(
    ({ enabled, conditions = [] }) =>
      enabled &&
      (conditions.length === 0 ||
        probePaths.every((probePath) => conditions.some(({ path }) => path === probePath))),
    'the kubelet and the load balancers request /livez and /readyz without credentials; set enabled: true, with these paths as conditions',
  )

const jwt = z.array(
  z.looseObject({ issuer: z.looseObject({ url: z.string().regex(issuerPattern, issuerRule) }) }),
)

const key = z.strictObject({ name: z.string(), secret: z.base64() })
const keys = z.strictObject({ keys: z.array(key).min(1) })

const provider = z.strictObject({
  identity: z.strictObject({}),
  aescbc: keys,
  aesgcm: keys,
  secretbox: keys,
  kms: z.looseObject({ name: z.string() }),
})

const auditRule = z.looseObject({
  level: z.enum(['None', 'Metadata', 'Request', 'RequestResponse']),
})

const kubeconfig = z.looseObject({ clusters: z.array(z.unknown()).min(1) })

/**
 * The minimal schema for the file of a flag. The component validates the rest when it starts.
 * Undefined if the file need not be YAML.
 */
const getFileSchema = (flag: string, { hosted }: Cluster): z.ZodType | undefined =>
  ({
    'admission-control-config-file': buildKindSchema('AdmissionConfiguration'),
    'audit-policy-file': buildKindSchema('Policy', { rules: z.array(auditRule).min(1) }),
    'audit-webhook-config-file': kubeconfig,
    'authentication-config': buildKindSchema('AuthenticationConfiguration', {
      anonymous: anonymous.optional(),
      jwt: jwt.nullish(),
    }),
    'authentication-token-webhook-config-file': kubeconfig,
    'authorization-config': buildKindSchema('AuthorizationConfiguration', {
      authorizers: z
        .array(z.looseObject({ type: z.string() }))
        .refine(
          (authorizers) =>
            ['Node', 'RBAC'].every((requiredType) =>
              authorizers.some(({ type }) => type === requiredType),
            ),
          'the cluster needs the types Node and RBAC',
        ),
    }),
    'authorization-webhook-config-file': kubeconfig,
    'egress-selector-config-file': buildKindSchema('EgressSelectorConfiguration'),
    [encryptionFlag]: buildKindSchema('EncryptionConfiguration', {
      resources: z
        .array(
          z.strictObject({
            resources: z.array(z.string()).min(1),
            providers: z.array(provider.partial()).min(1),
          }),
        )
        .min(1),
    }),
    'tracing-config-file': buildKindSchema('TracingConfiguration'),
    config: buildKindSchema('KubeSchedulerConfiguration', {
      clientConnection: schedulerConnection(hosted ? '/etc/kubernetes/quorate' : '/etc/kubernetes'),
    }),
  })[flag]

/**
 * With a configuration file, the scheduler ignores its flag --kubeconfig, so the file must name the
 * kubeconfig.
 */
const schedulerConnection = (directory: string): z.ZodType => {
  const error = `set clientConnection.kubeconfig to ${directory}/scheduler.conf`
  return z.looseObject(
    { kubeconfig: z.literal(`${directory}/scheduler.conf`, { error }) },
    { error },
  )
}

/**
 * The first error in a YAML file, with its position in that file. It quotes no value, because the
 * file may be secret.
 */
const findFirstError = (
  path: string,
  schema: z.ZodType,
): { line: number; column: number; reason: string } | undefined => {
  const lines = new LineCounter()
  const documents = parseAllDocuments(readOrEmptySync(path), {
    lineCounter: lines,
    prettyErrors: false,
  })
  if (documents.length === 0) return { line: 1, column: 1, reason: 'it is empty' }

  for (const doc of documents) {
    const [error] = doc.errors
    if (error) {
      const { line, col } = lines.linePos(error.pos[0])
      return {
        line,
        column: col,
        reason: `it is not valid YAML (${error.code.toLowerCase().replaceAll('_', ' ')})`,
      }
    }

    let content: unknown
    try {
      content = doc.toJS()
    } catch (error) {
      discardError(error)
      return { line: 1, column: 1, reason: 'it has an alias without an anchor' }
    }

    // A trailing `---` yields an empty document, which is not an error.
    const issue =
      content === null && doc !== documents[0]
        ? undefined
        : schema.safeParse(content).error?.issues[0]
    if (!issue) continue

    const field = issue.path as FieldPath
    const reason = [formatConfigPath(field), issue.message].filter(Boolean).join(': ')
    const atStart = { line: 1, column: 1 }
    const finding = errorAt('invalid-flag-file', field, { path, ...atStart, reason })

    const { line, column } = createLocator(doc, lines, path)(finding).at ?? atStart
    return { line, column, reason }
  }

  return undefined
}

/** Skips unreadable files, which the rule `settingFiles` reports. */
const validateFile = (field: FieldPath, path: string, schema: z.ZodType | undefined): Finding[] => {
  const error = schema && !explainUnreadableFile(path) && findFirstError(path, schema)
  return error ? [errorAt('invalid-flag-file', field, { path, ...error })] : []
}

const reportUnusable = (field: FieldPath, reason: string): Finding[] => [
  errorAt('unusable-control-plane-setting', field, { field: formatConfigPath(field), reason }),
]

/** File names that the certificates and kubeconfigs take in a hosted component's Secret. */
const reservedHostedNames =
  /^((etcd-|front-proxy-|signing-)?ca|sa|apiserver.*|front-proxy-client|scheduler|controller-manager)\.(crt|key|pub|conf)$/

const explainUnusableFile = (
  cluster: Cluster,
  file: UserFile,
  files: readonly UserFile[],
): string | undefined => {
  const { component, flag, name, path } = file
  if (flag && cluster.extraArgs?.[component]?.[flag] !== undefined) {
    return `spec.controlPlane.extraArgs.${component} has this flag too; remove it there`
  }
  if (flag === encryptionFlag && cluster.hosted) {
    return 'quorate cannot change the keys of a hosted control plane safely; remove the field'
  }
  if (!/^\w[\w.-]{0,59}$/.test(name)) {
    return 'rename the file: use at most 60 letters, digits, dots, hyphens and underscores'
  }

  const isTaken = files
    .slice(0, files.indexOf(file))
    .some((other) => other.name === name && other.path !== path)
  return isTaken || (cluster.hosted && reservedHostedNames.test(name))
    ? `another file has the name ${name}; rename this one`
    : undefined
}

export const controlPlaneFiles: Rule = ({ cluster }) =>
  listControlPlaneUserFiles(cluster).flatMap((file, _, files) => {
    const reason = explainUnusableFile(cluster, file, files)
    return reason
      ? reportUnusable(file.field, reason)
      : validateFile(file.field, file.path, getFileSchema(file.flag ?? '', cluster))
  })

const jsonPatch = z.array(
  z.looseObject({
    op: z.enum(['add', 'remove', 'replace', 'move', 'copy', 'test']),
    path: z.string(),
  }),
)

const explainInvalidPatchName = (name: string): string => {
  if (name.startsWith('kubeletconfiguration')) {
    return 'it would not reach the workers; use spec.kubelet.config'
  }
  if (name.startsWith('corednsdeployment')) {
    return 'kubeadm does not install CoreDNS here; use spec.dns'
  }

  return 'name the file TARGET[SUFFIX][+TYPE].yaml, with the target etcd, kube-apiserver, kube-controller-manager or kube-scheduler, and the type strategic, merge or json'
}

export const controlPlanePatches: Rule = ({ cluster }) =>
  (cluster.controlPlane?.patches ?? []).flatMap((path, i) => {
    const field = ['spec', 'controlPlane', 'patches', i]
    const name = parsePatchName(path)
    if (cluster.hosted) {
      return reportUnusable(field, 'a hosted control plane has no static pods; remove the field')
    }
    if (!name) return reportUnusable(field, explainInvalidPatchName(basename(path)))
    if (name.target === 'etcd' && !controlPlanes(cluster).some(hasEtcdPod)) {
      return reportUnusable(
        field,
        'etcd is not a static pod in this cluster; use spec.etcd.extraArgs',
      )
    }

    return validateFile(field, path, name.type === 'json' ? jsonPatch : z.looseObject({}))
  })

/** Health checks need anonymous access. The pattern matches what Go parses as false. */
export const anonymousHealthChecks: Rule = ({ cluster }) => {
  const isDisabled = /^(false|f|0)$/i.test(cluster.extraArgs?.apiServer?.['anonymous-auth'] ?? '')
  const path = ['spec', 'controlPlane', 'extraArgs', 'apiServer', 'anonymous-auth']
  return isDisabled ? [errorAt('health-checks-need-anonymous', path)] : []
}
