import { tokenIssuersTest } from '../api-access.js'
import { type Control, evaluateSources } from '../control.js'
import { createFlagTester, isSet } from '../settings.js'

/**
 * CIS sections 3 and 5.1: authentication, audit logging, RBAC and service accounts. A control with
 * neither `test` nor `deviation` is left to the user to assess.
 */
export const accessControls: readonly Control[] = [
  { id: '3.1.1', title: 'People log in without client certificates', test: tokenIssuersTest },
  { id: '3.1.2', title: 'People log in without tokens of service accounts' },
  { id: '3.1.3', title: 'People log in without bootstrap tokens' },
  {
    id: '3.2.1',
    title: 'An audit policy exists',
    test: {
      ...createFlagTester('kube-apiserver')(isSet, 'audit-policy-file'),
      field: 'spec.controlPlane.files.apiServer.audit-policy-file',
    },
    profile: true,
  },
  { id: '3.2.2', title: 'The audit policy records what an investigation needs' },
  {
    id: '5.1.1',
    title: 'Few have the role cluster-admin',
    test: {
      run: ({ administrators }) =>
        evaluateSources([administrators], (bindings) => [
          'manual',
          bindings.map(({ name, subjects }) => `${name}: ${subjects.join(', ')}`).join('; '),
        ]),
    },
  },
  { id: '5.1.2', title: 'Few can read Secrets' },
  { id: '5.1.3', title: 'Roles name their verbs and resources instead of *' },
  { id: '5.1.4', title: 'Few can create pods' },
  { id: '5.1.5', title: 'Pods have other service accounts than default' },
  { id: '5.1.6', title: 'Only pods that call the API have a token' },
  {
    id: '5.1.7',
    title: 'Nobody is in the group system:masters',
    deviation: {
      reason:
        "quorate's own certificate is in it, so that it can build and repair a cluster without roles. Kubeconfigs for people are not.",
    },
  },
  { id: '5.1.8', title: 'Few have the verbs bind, escalate and impersonate' },
  { id: '5.1.9', title: 'Few can create PersistentVolumes' },
  { id: '5.1.10', title: 'Few can use nodes/proxy' },
  { id: '5.1.11', title: 'Few can approve requests for certificates' },
  { id: '5.1.12', title: 'Few can change admission webhooks' },
  { id: '5.1.13', title: 'Few can create tokens of service accounts' },
]
