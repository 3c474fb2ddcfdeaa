import { anonymousOnlyFor, authorizers } from '../api-access.js'
import type { Control } from '../control.js'
import { atLeast, flagsOf, has, isFalse, isSet, isUnset, not, strongCiphers } from '../settings.js'
import { encryptedSecrets } from '../stored.js'

const flag = flagsOf('kube-apiserver')
const [enabled, disabled] = ['enable-admission-plugins', 'disable-admission-plugins']
const profile = true

export const apiServer: readonly Control[] = [
  {
    id: '1.2.1',
    title: 'The API server rejects anonymous requests',
    test: anonymousOnlyFor([]),
    profile,
    deviation: {
      reason:
        'Balancers and the probes of the kubelet have no credentials, so the health paths stay open.',
      onlyIf: anonymousOnlyFor(['/healthz', '/livez', '/readyz']),
    },
  },
  { id: '1.2.2', title: 'No static tokens', test: flag(isUnset, 'token-auth-file') },
  {
    id: '1.2.3',
    title: 'Services cannot claim external IPs',
    test: flag(has('DenyServiceExternalIPs'), enabled),
    profile,
  },
  {
    id: '1.2.4',
    title: 'The API server shows kubelets a certificate',
    test: flag(isSet, 'kubelet-client-certificate', 'kubelet-client-key'),
  },
  {
    id: '1.2.5',
    title: 'The API server verifies kubelets',
    test: flag(isSet, 'kubelet-certificate-authority'),
  },
  { id: '1.2.6', title: 'Requests need authorization', test: authorizers(not(has('AlwaysAllow'))) },
  { id: '1.2.7', title: 'A node reads only what its pods need', test: authorizers(has('Node')) },
  { id: '1.2.8', title: 'Roles decide about access', test: authorizers(has('RBAC')) },
  {
    id: '1.2.9',
    title: 'Events have a rate limit',
    test: flag(has('EventRateLimit'), enabled),
    profile,
  },
  {
    id: '1.2.10',
    title: 'No plugin admits everything',
    test: flag(not(has('AlwaysAdmit')), enabled),
  },
  {
    id: '1.2.11',
    title: 'Each start of a pod pulls its image',
    test: flag(has('AlwaysPullImages'), enabled),
    deviation: {
      reason: 'No pod could start on hosts without a network, or while the registry is down.',
    },
  },
  {
    id: '1.2.12',
    title: 'Admission checks the service account of a pod',
    test: flag(not(has('ServiceAccount')), disabled),
  },
  {
    id: '1.2.13',
    title: 'A namespace that is being deleted takes no new objects',
    test: flag(not(has('NamespaceLifecycle')), disabled),
  },
  {
    id: '1.2.14',
    title: 'A node changes only itself and its pods',
    test: flag(has('NodeRestriction'), enabled),
  },
  {
    id: '1.2.15',
    title: 'The API server serves no profiles',
    test: flag(isFalse, 'profiling'),
    profile,
  },
  {
    id: '1.2.16',
    title: 'The API server writes an audit log',
    test: flag(isSet, 'audit-log-path'),
    profile,
  },
  {
    id: '1.2.17',
    title: 'Audit logs may reach an age of 30 days',
    test: flag(atLeast(30), 'audit-log-maxage'),
    profile,
  },
  {
    id: '1.2.18',
    title: 'Ten earlier audit logs stay',
    test: flag(atLeast(10), 'audit-log-maxbackup'),
    profile,
  },
  {
    id: '1.2.19',
    title: 'An audit log may reach 100 MB',
    test: flag(atLeast(100), 'audit-log-maxsize'),
    profile,
  },
  {
    id: '1.2.20',
    title: 'Requests have a time limit, by default one minute',
    test: flag((value = '1m') => /[1-9]/.test(value), 'request-timeout'),
  },
  {
    id: '1.2.21',
    title: 'A deleted token stops working',
    test: flag(not(isFalse), 'service-account-lookup'),
  },
  {
    id: '1.2.22',
    title: 'Tokens have a key of their own',
    test: flag(isSet, 'service-account-key-file'),
  },
  {
    id: '1.2.23',
    title: 'The API server shows etcd a certificate',
    test: flag(isSet, 'etcd-certfile', 'etcd-keyfile'),
  },
  {
    id: '1.2.24',
    title: 'The API server has an issued certificate',
    test: flag(isSet, 'tls-cert-file', 'tls-private-key-file'),
  },
  {
    id: '1.2.25',
    title: 'The API server verifies client certificates',
    test: flag(isSet, 'client-ca-file'),
  },
  { id: '1.2.26', title: 'The API server verifies etcd', test: flag(isSet, 'etcd-cafile') },
  {
    id: '1.2.27',
    title: 'The API server has keys for data at rest',
    test: {
      ...flag(isSet, 'encryption-provider-config'),
      field: 'spec.controlPlane.files.apiServer.encryption-provider-config',
    },
    profile,
  },
  { id: '1.2.28', title: 'Each Secret in etcd is encrypted', test: encryptedSecrets, profile },
  {
    id: '1.2.29',
    title: 'The API server offers no weak cipher',
    test: flag(strongCiphers, 'tls-cipher-suites'),
    profile,
  },
  {
    id: '1.2.30',
    title: 'Tokens of pods are not extended to a year',
    test: flag(isFalse, 'service-account-extend-token-expiration'),
    profile,
  },
]
