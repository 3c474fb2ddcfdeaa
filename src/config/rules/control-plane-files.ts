import { basename } from 'node:path'
import { LineCounter, parseAllDocuments } from 'yaml'
import { z } from 'zod'
import { discardError } from '../../base/trace.js'
import { type Cluster, controlPlanes, hasEtcdPod } from '../../model/cluster.js'
import { type FieldPath, type Finding, pathText, wrong } from '../finding.js'
import { encryptionFlag, type UserFile, userFilesOf } from '../flag-files.js'
import { readOrEmpty } from '../local-files.js'
import { parsePatchName } from '../patch-name.js'
import { locator } from '../positions.js'
import { fileFault } from './files.js'
import { issuerPattern, issuerRule } from './oidc.js'
import type { Rule } from './rule.js'

const ofKind = (kind: string, shape: z.ZodRawShape = {}): z.ZodType =>
  z.looseObject({ apiVersion: z.string(), kind: z.literal(kind), ...shape })

const probed = ['/livez', '/readyz']

const anonymous = z
  .looseObject({
    enabled: z.boolean().optional(),
    conditions: z.array(z.looseObject({ path: z.string() })).optional(),
  })
  .refine(
    ({ enabled, conditions = [] }) =>
      enabled &&
      (conditions.length === 0 ||
        probed.every((one) => conditions.some(({ path }) => path === one))),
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
 * What a file must at least be. The component evaluates the rest when it starts. Undefined if the
 * file need not be YAML.
 */
const schemaOf = (flag: string, { hosted }: Cluster): z.ZodType | undefined =>
  ({
    'admission-control-config-file': ofKind('AdmissionConfiguration'),
    'audit-policy-file': ofKind('Policy', { rules: z.array(auditRule).min(1) }),
    'audit-webhook-config-file': kubeconfig,
    'authentication-config': ofKind('AuthenticationConfiguration', {
      anonymous: anonymous.optional(),
      jwt: jwt.nullish(),
    }),
    'authentication-token-webhook-config-file': kubeconfig,
    'authorization-config': ofKind('AuthorizationConfiguration', {
      authorizers: z
        .array(z.looseObject({ type: z.string() }))
        .refine(
          (all) => ['Node', 'RBAC'].every((one) => all.some(({ type }) => type === one)),
          'the cluster needs the types Node and RBAC',
        ),
    }),
    'authorization-webhook-config-file': kubeconfig,
    'egress-selector-config-file': ofKind('EgressSelectorConfiguration'),
    [encryptionFlag]: ofKind('EncryptionConfiguration', {
      resources: z
        .array(
          z.strictObject({
            resources: z.array(z.string()).min(1),
            providers: z.array(provider.partial()).min(1),
          }),
        )
        .min(1),
    }),
    'tracing-config-file': ofKind('TracingConfiguration'),
    config: ofKind('KubeSchedulerConfiguration', {
      clientConnection: schedulerConnection(hosted ? '/etc/kubernetes/quorate' : '/etc/kubernetes'),
    }),
  })[flag]

/** With a configuration file, the scheduler ignores its flag --kubeconfig. */
const schedulerConnection = (directory: string): z.ZodType => {
  const error = `set clientConnection.kubeconfig to ${directory}/scheduler.conf`
  return z.looseObject(
    { kubeconfig: z.literal(`${directory}/scheduler.conf`, { error }) },
    { error },
  )
}

/**
 * The first fault of a YAML file, with its position in that file. It quotes no value, because the
 * file may be secret.
 */
const faultIn = (
  path: string,
  schema: z.ZodType,
): { line: number; column: number; reason: string } | undefined => {
  const lines = new LineCounter()
  const documents = parseAllDocuments(readOrEmpty(path), {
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

    // A line `---` can end the file.
    const issue =
      content === null && doc !== documents[0]
        ? undefined
        : schema.safeParse(content).error?.issues[0]
    if (!issue) continue

    const field = issue.path as FieldPath
    const { line = 1, column = 1 } =
      locator(doc, lines, path)(wrong('invalid-flag-file', field)).at ?? {}
    return { line, column, reason: [pathText(field), issue.message].filter(Boolean).join(': ') }
  }

  return undefined
}

/** `settingFiles` reports files that cannot be read. */
const invalid = (field: FieldPath, path: string, schema: z.ZodType | undefined): Finding[] => {
  const fault = schema && !fileFault(path) && faultIn(path, schema)
  return fault ? [wrong('invalid-flag-file', field, { path, ...fault })] : []
}

const unusable = (field: FieldPath, reason: string): Finding[] => [
  wrong('unusable-control-plane-setting', field, { field: pathText(field), reason }),
]

/** The Secret of a hosted component has the certificates too. */
const hostedName =
  /^((etcd-|front-proxy-|signing-)?ca|sa|apiserver.*|front-proxy-client|scheduler|controller-manager)\.(crt|key|pub|conf)$/

const obstacleOf = (
  cluster: Cluster,
  file: UserFile,
  all: readonly UserFile[],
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

  const isTaken = all
    .slice(0, all.indexOf(file))
    .some((other) => other.name === name && other.path !== path)
  return isTaken || (cluster.hosted && hostedName.test(name))
    ? `another file has the name ${name}; rename this one`
    : undefined
}

export const controlPlaneFiles: Rule = ({ cluster }) =>
  userFilesOf(cluster).flatMap((file, _, all) => {
    const reason = obstacleOf(cluster, file, all)
    return reason
      ? unusable(file.field, reason)
      : invalid(file.field, file.path, schemaOf(file.flag ?? '', cluster))
  })

const jsonPatch = z.array(
  z.looseObject({
    op: z.enum(['add', 'remove', 'replace', 'move', 'copy', 'test']),
    path: z.string(),
  }),
)

const wrongName = (name: string): string => {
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
      return unusable(field, 'a hosted control plane has no static pods; remove the field')
    }
    if (!name) return unusable(field, wrongName(basename(path)))
    if (name.target === 'etcd' && !controlPlanes(cluster).some(hasEtcdPod)) {
      return unusable(field, 'etcd is no static pod in this cluster; use spec.etcd.extraArgs')
    }

    return invalid(field, path, name.type === 'json' ? jsonPatch : z.looseObject({}))
  })

/** Go reads these words as false. */
export const anonymousHealthChecks: Rule = ({ cluster }) =>
  /^(false|f|0)$/i.test(cluster.extraArgs?.apiServer?.['anonymous-auth'] ?? '')
    ? [
        wrong('health-checks-need-anonymous', [
          'spec',
          'controlPlane',
          'extraArgs',
          'apiServer',
          'anonymous-auth',
        ]),
      ]
    : []
