import { testAnonymousPaths, testAuthorizers } from '../api-access.js'
import type { Control } from '../control.js'
import { encryptedSecretsTest } from '../etcd-storage.js'
import {
  atLeast,
  createFlagTester,
  hasOnlyStrongCiphers,
  includesItem,
  isFalse,
  isSet,
  isUnset,
  not,
} from '../settings.js'

const testFlags = createFlagTester('kube-apiserver')
const enabledPlugins = 'enable-admission-plugins'
const disabledPlugins = 'disable-admission-plugins'

/** CIS section 1.2: the API server. */
export const apiServerControls: readonly Control[] = [
  {
    id: '1.2.1',
    title: 'The API server rejects anonymous requests',
    test: testAnonymousPaths([]),
    profile: true,
    deviation: {
      reason:
        'Balancers and the probes of the kubelet have no credentials, so the health paths stay open.',
      onlyIf: testAnonymousPaths(['/healthz', '/livez', '/readyz']),
    },
  },
  { id: '1.2.2', title: 'No static tokens', test: testFlags(isUnset, 'token-auth-file') },
  {
    id: '1.2.3',
    title: 'Services cannot claim external IPs',
    test: testFlags(includesItem('DenyServiceExternalIPs'), enabledPlugins),
    profile: true,
  },
  {
    id: '1.2.4',
    title: 'The API server presents a client certificate to kubelets',
    test: testFlags(isSet, 'kubelet-client-certificate', 'kubelet-client-key'),
  },
  {
    id: '1.2.5',
    title: 'The API server verifies kubelets',
    test: testFlags(isSet, 'kubelet-certificate-authority'),
  },
  {
    id: '1.2.6',
    title: 'Requests need authorization',
    test: testAuthorizers(not(includesItem('AlwaysAllow'))),
  },
  {
    id: '1.2.7',
    title: 'A node reads only what its pods need',
    test: testAuthorizers(includesItem('Node')),
  },
  { id: '1.2.8', title: 'Roles decide about access', test: testAuthorizers(includesItem('RBAC')) },
  {
    id: '1.2.9',
    title: 'Events have a rate limit',
    test: testFlags(includesItem('EventRateLimit'), enabledPlugins),
    profile: true,
  },
  {
    id: '1.2.10',
    title: 'No plugin admits everything',
    test: testFlags(not(includesItem('AlwaysAdmit')), enabledPlugins),
  },
  {
    id: '1.2.11',
    title: 'Each start of a pod pulls its image',
    test: testFlags(includesItem('AlwaysPullImages'), enabledPlugins),
    deviation: {
      reason: 'No pod could start on hosts without a network, or while the registry is down.',
    },
  },
  {
    id: '1.2.12',
    title: 'Admission checks the service account of a pod',
    test: testFlags(not(includesItem('ServiceAccount')), disabledPlugins),
  },
  {
    id: '1.2.13',
    title: 'A namespace that is being deleted takes no new objects',
    test: testFlags(not(includesItem('NamespaceLifecycle')), disabledPlugins),
  },
  {
    id: '1.2.14',
    title: 'A node changes only itself and its pods',
    test: testFlags(includesItem('NodeRestriction'), enabledPlugins),
  },
  {
    id: '1.2.15',
    title: 'The API server serves no profiles',
    test: testFlags(isFalse, 'profiling'),
    profile: true,
  },
  {
    id: '1.2.16',
    title: 'The API server writes an audit log',
    test: testFlags(isSet, 'audit-log-path'),
    profile: true,
  },
  {
    id: '1.2.17',
    title: 'Audit logs may reach an age of 30 days',
    test: testFlags(atLeast(30), 'audit-log-maxage'),
    profile: true,
  },
  {
    id: '1.2.18',
    title: 'Ten old audit logs are retained',
    test: testFlags(atLeast(10), 'audit-log-maxbackup'),
    profile: true,
  },
  {
    id: '1.2.19',
    title: 'An audit log may reach 100 MB',
    test: testFlags(atLeast(100), 'audit-log-maxsize'),
    profile: true,
  },
  {
    id: '1.2.20',
    title: 'Requests have a time limit, by default one minute',
    test: testFlags((value = '1m') => /[1-9]/.test(value), 'request-timeout'),
  },
  {
    id: '1.2.21',
    title: 'A deleted token stops working',
    test: testFlags(not(isFalse), 'service-account-lookup'),
  },
  {
    id: '1.2.22',
    title: 'Tokens have a key of their own',
    test: testFlags(isSet, 'service-account-key-file'),
  },
  {
    id: '1.2.23',
    title: 'The API server presents a client certificate to etcd',
    test: testFlags(isSet, 'etcd-certfile', 'etcd-keyfile'),
  },
  {
    id: '1.2.24',
    title: 'The API server has an issued certificate',
    test: testFlags(isSet, 'tls-cert-file', 'tls-private-key-file'),
  },
  {
    id: '1.2.25',
    title: 'The API server verifies client certificates',
    test: testFlags(isSet, 'client-ca-file'),
  },
  { id: '1.2.26', title: 'The API server verifies etcd', test: testFlags(isSet, 'etcd-cafile') },
  {
    id: '1.2.27',
    title: 'The API server has keys for data at rest',
    test: {
      ...testFlags(isSet, 'encryption-provider-config'),
      field: 'spec.security.encryptSecrets',
    },
  },
  {
    id: '1.2.28',
    title: 'Each Secret in etcd is encrypted',
    test: { ...encryptedSecretsTest, field: 'spec.security.encryptSecrets' },
  },
  {
    id: '1.2.29',
    title: 'The API server offers no weak cipher',
    test: testFlags(hasOnlyStrongCiphers, 'tls-cipher-suites'),
    profile: true,
  },
  {
    id: '1.2.30',
    title: 'Tokens of pods are not extended to a year',
    test: testFlags(isFalse, 'service-account-extend-token-expiration'),
    profile: true,
  },
]
