// The identity of the fast failover service in the cluster, and what it may do.

import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import { grantRole, rbacRule, renderRole } from '../../addons/render/addon.js'
import {
  fastFailoverUser,
  fastFailoverName as name,
  fastFailoverNamespace as namespace,
} from '../model.js'

const account: KubernetesObject = {
  apiVersion: 'v1',
  kind: 'ServiceAccount',
  metadata: { name, namespace },
  automountServiceAccountToken: false,
}

const clusterRole = renderRole(name, [
  rbacRule('', ['services'], ['list']),
  rbacRule('discovery.k8s.io', ['endpointslices'], ['list']),
  rbacRule('', ['pods'], ['get']),
  rbacRule('', ['pods/status'], ['get', 'patch']),
])

const leaseRole = renderRole(
  name,
  [rbacRule('coordination.k8s.io', ['leases'], ['list'])],
  'kube-node-lease',
)

/** CEL: a mapping of the pod is unchanged, apart from one of its keys. */
const isUnchangedExcept = (field: 'metadata' | 'status', key: string): string => {
  const [current, previous] = [`dyn(object.${field})`, `dyn(oldObject.${field})`]
  const isContained = (part: string, whole: string): string =>
    `${part}.all(key, key == '${key}' || (key in ${whole} && ${part}[key] == ${whole}[key]))`

  return `${isContained(current, previous)} && ${isContained(previous, current)}`
}

const listOtherConditions = (pod: string): string =>
  `${pod}.status.conditions.filter(condition, condition.type != 'Ready')`

const readyConditions = "object.status.conditions.filter(condition, condition.type == 'Ready')"

/**
 * The right to patch pods/status also covers labels and pod IPs, with which its holder could
 * redirect any Service. This policy leaves only the one change that the service makes.
 */
const policy: KubernetesObject = {
  apiVersion: 'admissionregistration.k8s.io/v1',
  kind: 'ValidatingAdmissionPolicy',
  metadata: { name },
  spec: {
    failurePolicy: 'Fail',
    matchConstraints: {
      resourceRules: [
        {
          apiGroups: [''],
          apiVersions: ['v1'],
          operations: ['UPDATE'],
          resources: ['pods/status'],
        },
      ],
    },
    matchConditions: [
      {
        name: 'is-fast-failover',
        expression: `request.userInfo.username == '${fastFailoverUser}'`,
      },
    ],
    validations: [
      isUnchangedExcept('metadata', 'managedFields'),
      isUnchangedExcept('status', 'conditions'),
      `${listOtherConditions('object')} == ${listOtherConditions('oldObject')}`,
      `${readyConditions}.map(condition, condition.status) == ['False']`,
    ].map((expression) => ({
      expression,
      message: 'fast failover may only set the condition Ready to False',
    })),
  },
}

const policyBinding: KubernetesObject = {
  apiVersion: policy.apiVersion,
  kind: 'ValidatingAdmissionPolicyBinding',
  metadata: { name },
  spec: { policyName: name, validationActions: ['Deny'] },
}

export const fastFailoverObjects = (): KubernetesObject[] => [
  policy,
  policyBinding,
  account,
  ...grantRole(account, clusterRole),
  ...grantRole(account, leaseRole),
]
