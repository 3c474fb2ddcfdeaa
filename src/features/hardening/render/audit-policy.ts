import { stringify } from 'yaml'

export const auditDir = '/var/log/kubernetes/audit'

const reads = ['get', 'list', 'watch']
const components = ['system:apiserver', 'system:kube-controller-manager', 'system:kube-scheduler']
const ownAccounts = 'system:serviceaccounts:kube-system'

/**
 * Records who did what, without the content of requests: that of Secrets, ConfigMaps and pods can
 * contain credentials. The first matching rule counts. Routine requests would push everything else
 * out of the log within hours.
 */
export const renderAuditPolicy = (): string =>
  stringify(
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
        { level: 'None', verbs: reads, users: components },
        { level: 'None', verbs: reads, userGroups: ['system:nodes', ownAccounts] },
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
