import type { ProblemName } from '../../../src/model/problem-codes.js'

export interface DryRunCases {
  accepted: string[]
  refused: Record<string, ProblemName>
}

/** Command lines for dry-run.test.ts, by the state of the cluster. */
export const dryRunCases = {
  healthy: {
    accepted: [
      'up',
      'upgrade --only coredns',
      'machine add w-3',
      'machine remove w-2',
      'machine replace w-2',
      'machine drain w-1',
      'machine uncordon w-1',
      'machine reboot w-1 --probe tcp://kube-dns.kube-system.svc:53',
      'etcd alarms --disarm',
      'etcd move-leader e-1',
      'etcd defrag --always',
      'certs renew',
      'certs rotate-ca',
      'secrets rotate-key',
      'restore saved.age',
      'set-aside prune',
      'drill --quick',
      'heal',
      'image load new.tar',
      'image remove localhost/unused:1',
      'image remove localhost/nightly:1 --force',
      'down',
    ],
    refused: {
      'upgrade --only coredns --probe nonsense': 'probe-invalid',
      'machine add w-1=10.99.0.40': 'machine-exists',
      'machine remove e-1': 'removal-leaves-even-members',
      'machine replace w-9': 'unknown-machine',
      'machine drain e-1': 'node-not-registered',
      'machine uncordon e-1': 'node-not-registered',
      'machine fence e-1': 'node-not-registered',
      'machine reboot w-1 --probe http://absent.default.svc/': 'probe-invalid',
      'etcd move-leader w-1': 'invalid-usage',
      'restore saved.age --yes other': 'name-not-confirmed',
      'set-aside prune --yes other': 'name-not-confirmed',
      recover: 'etcd-has-quorum',
      'drill --out earlier-run': 'run-directory-in-use',
      'image load broken.tar': 'image-archive-invalid',
      'image remove localhost/typo:1': 'image-not-loaded',
      'image remove localhost/nightly:1': 'image-in-use',
    },
  },
  locked: {
    accepted: [],
    refused: {
      up: 'cluster-locked',
      heal: 'cluster-locked',
      down: 'cluster-locked',
      'certs renew': 'cluster-locked',
    },
  },
  withoutMember: {
    accepted: [],
    refused: {
      'etcd defrag --always': 'etcd-quorum-at-risk',
      'certs rotate-ca --yes t-dry-run': 'cluster-unhealthy',
      'secrets rotate-key': 'cluster-unhealthy',
    },
  },
  withoutWorker: { accepted: ['machine fence w-2'], refused: {} },
  withoutQuorum: {
    accepted: ['recover'],
    refused: { 'etcd alarms --disarm': 'etcd-quorum-missing' },
  },
} satisfies Record<string, DryRunCases>
