import { formatYaml } from '../../../base/format-yaml.js'

export const auditDir = '/var/log/kubernetes/audit'

const readVerbs = ['get', 'list', 'watch']
const components = ['system:apiserver', 'system:kube-controller-manager', 'system:kube-scheduler']
const systemAccounts = 'system:serviceaccounts:kube-system'

/**
 * The audit policy records who did what. It omits request bodies, except for RBAC changes, because
 * Secrets, ConfigMaps and pods can contain credentials. Routine requests are not logged: they would
 * push everything else out of the log within hours. The first matching rule applies.
 */
export const renderAuditPolicy = (): string =>
  formatYaml(
    {
      apiVersion: 'audit.k8s.io/v1',
      kind: 'Policy',
      omitStages: ['RequestReceived'],
      rules: [
        { level: 'None', nonResourceURLs: ['/healthz*', '/livez*', '/readyz*', '/version'] },
        {
          level: 'Metadata',
          resources: [{ group: '', resources: ['secrets', 'serviceaccounts/token'] }],
        },
        {
          level: 'None',
          verbs: ['get', 'update'],
          resources: [{ group: 'coordination.k8s.io', resources: ['leases'] }],
        },
        { level: 'None', verbs: readVerbs, users: components },
        { level: 'None', verbs: readVerbs, userGroups: ['system:nodes', systemAccounts] },
        {
          level: 'None',
          verbs: ['create', 'patch'],
          resources: ['', 'events.k8s.io'].map((group) => ({ group, resources: ['events'] })),
        },
        {
          level: 'RequestResponse',
          verbs: ['create', 'update', 'patch', 'delete'],
          resources: [{ group: 'rbac.authorization.k8s.io' }],
        },
        { level: 'Metadata' },
      ],
    },
    { aliasDuplicateObjects: false },
  )
