import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import type { Addon } from './addon.js'
import { exemptionPrefix } from './policy-exemptions.js'

export const rejectionName = 'quorate-rejects-network-policies'

const message = [
  'this cluster would ignore a NetworkPolicy, because enforcement is off: it needs the kernel module nft_queue, which a lab takes from its computer.',
  'With that module, set spec.addons.networkPolicies: true in the cluster file. To store policies without any effect, set it to false.',
  'Then run quorate up FILE, or on hosts quorate apply FILE. For a lab without a file, quorate init prints one',
].join(' ')

/**
 * An update that keeps the rules passes, because a deletion may have to remove a finalizer. So do
 * quorate's own policies, which the change to enforcement creates before it deletes this object.
 */
const admissionPolicy: KubernetesObject = {
  apiVersion: 'admissionregistration.k8s.io/v1',
  kind: 'ValidatingAdmissionPolicy',
  metadata: { name: rejectionName },
  spec: {
    failurePolicy: 'Fail',
    matchConstraints: {
      resourceRules: [
        {
          apiGroups: ['networking.k8s.io'],
          apiVersions: ['*'],
          operations: ['CREATE', 'UPDATE'],
          resources: ['networkpolicies'],
        },
      ],
    },
    validations: [
      {
        expression: `(oldObject != null && object.spec == oldObject.spec) || object.metadata.name.startsWith('${exemptionPrefix}')`,
        reason: 'Forbidden',
        message,
      },
    ],
  },
}

export const rejectionBinding: KubernetesObject = {
  apiVersion: admissionPolicy.apiVersion,
  kind: 'ValidatingAdmissionPolicyBinding',
  metadata: { name: rejectionName },
  spec: { policyName: rejectionName, validationActions: ['Deny'] },
}

/** Lets the API refuse the NetworkPolicies that nothing would enforce. It needs no pod. */
export const policyRejection: Addon = {
  isOn: ({ addons }) => addons?.networkPolicies === 'reject',
  objects: () => [admissionPolicy, rejectionBinding],
}
