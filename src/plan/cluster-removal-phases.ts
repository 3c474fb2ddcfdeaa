import { all, phase, type Stage } from './phases.js'

/**
 * Phases that remove a whole cluster from existing hosts. The keys are deleted last: if a host is
 * unreachable, a later run needs them to verify that it belongs to this cluster.
 */
export const removalStages: readonly Stage[] = [
  {
    id: 'removal',
    title: 'Hosts',
    phases: [
      phase('removal/hosted', 'control plane is removed from its host cluster', 'cluster', [], {
        risk: 'destructive',
        applies: ({ hosted }) => hosted !== undefined,
      }),
      phase(
        'removal/host',
        'cluster is removed',
        ({ machines }) => machines,
        [all('removal/hosted')],
        { risk: 'destructive' },
      ),
      phase(
        'removal/keys',
        'keys are deleted from this computer',
        'cluster',
        [all('removal/host')],
        { risk: 'destructive' },
      ),
    ],
  },
]
