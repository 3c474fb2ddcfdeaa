import { always, withAutomaticRestart, withEtcdMajority } from '../conditions.js'
import { losesNothing } from '../failure-domains.js'
import type { FaultSpec } from '../fault.js'
import { getEtcdProcess } from '../target-process.js'

/**
 * Experimental controls, which test the drill itself. Its results are worthless if it misses a real
 * outage or reports one that did not happen.
 */
export const controlFaults: readonly FaultSpec[] = [
  {
    id: 'no-fault',
    title: 'No fault at all',
    category: 'control',
    control: 'must-hold',
    description:
      'Everything is measured without a fault. Failures here are noise of the drill or the cluster.',
    victim: 'nothing',
    mechanism: { kind: 'nothing' },
    activeWhen: 'nothing was changed',
    revertedWhen: 'there is nothing to revert',
    lost: losesNothing,
    predicted: 'nothing',
    // Nothing has to recover. Failing checks mean that the drill's requests overload the cluster,
    // so the drill must stop soon.
    expects: { redundancyMs: 20_000 },
    holdMs: 8000,
    settleMs: 1000,
    requires: always,
  },
  {
    id: 'probe-path-cut',
    title: 'Clients of the drill cut off',
    category: 'control',
    control: 'must-fail',
    description:
      'Only the clients of the drill lose the endpoint. Their writes fail until it is back, and the drill must detect this.',
    victim: 'nothing',
    mechanism: { kind: 'probe-path' },
    activeWhen: 'their connections are closed, and new ones lead to a port that never responds',
    revertedWhen: 'new connections lead to the endpoint',
    lost: losesNothing,
    predicted: 'probe-path-cut',
    expects: { headline: 'writes' },
    holdMs: 5000,
    settleMs: 3000,
    requires: always,
  },
  {
    id: 'quorum-lost',
    title: 'Quorum lost',
    category: 'control',
    control: 'must-fail',
    description:
      'Most etcd members are frozen. Writes fail until one of them recovers, and the drill must detect this.',
    victim: 'as many etcd members as quorum cannot spare',
    mechanism: {
      kind: 'script',
      script: 'freeze-process',
      parameters: ({ cluster, machine }) => getEtcdProcess(cluster, machine),
    },
    activeWhen: 'every etcd process on the majority of the members is in state T',
    revertedWhen: 'none of them is in state T',
    lost: losesNothing,
    predicted: 'unbounded',
    // Measure writes, which certainly fail. The default probe would miss the outage: connections to
    // node-local proxies still succeed, because they transfer no data.
    expects: { headline: 'writes' },
    holdMs: 8000,
    settleMs: 3000,
    requires: withEtcdMajority,
    alsoRequires: [withAutomaticRestart('etcd')],
  },
]
