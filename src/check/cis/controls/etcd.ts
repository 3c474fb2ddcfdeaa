import type { Control } from '../control.js'
import { separateEtcdCATest } from '../etcd-storage.js'
import { createFlagTester, isSet, isTrue, not } from '../settings.js'

const testFlags = createFlagTester('etcd')

/** CIS section 2: etcd. */
export const etcdControls: readonly Control[] = [
  {
    id: '2.1',
    title: 'etcd serves clients with TLS',
    test: testFlags(isSet, 'cert-file', 'key-file'),
  },
  {
    id: '2.2',
    title: 'Clients of etcd need a certificate',
    test: testFlags(isTrue, 'client-cert-auth'),
  },
  {
    id: '2.3',
    title: 'etcd does not sign its own certificate for clients',
    test: testFlags(not(isTrue), 'auto-tls'),
  },
  {
    id: '2.4',
    title: 'Members of etcd talk with TLS',
    test: testFlags(isSet, 'peer-cert-file', 'peer-key-file'),
  },
  {
    id: '2.5',
    title: 'Members of etcd need a certificate',
    test: testFlags(isTrue, 'peer-client-cert-auth'),
  },
  {
    id: '2.6',
    title: 'etcd does not sign its own certificate for members',
    test: testFlags(not(isTrue), 'peer-auto-tls'),
  },
  { id: '2.7', title: 'etcd does not trust the CA of Kubernetes', test: separateEtcdCATest },
]
