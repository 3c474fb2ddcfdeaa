import type { CodeEntries } from '../problem.js'

/** Q179 and Q466: the endpoints of `spec.metrics`. */
export const metricsEndpointCodes = {
  'metrics-not-possible': {
    title: 'Metrics not possible for this cluster',
    message: '{field} cannot work, because {reason}',
    remedy: '{remedy}',
    explain: `spec.metrics opens the metrics of the programs that quorate runs on the machines of the cluster, at the address of each
machine. The statistics page is a part of haproxy.`,
    exit: 2,
  },
  'metrics-not-served': {
    title: 'Machine does not serve its metrics',
    message: 'the service for metrics does not start: {reason}',
    remedy: 'if another program uses port 8405 or 8406, give it another one. To find it, run on {machine}: ss -ltnp',
    explain: `quorate-metrics.service serves the metrics of the machine and of haproxy, and tries to start every five seconds. The
cluster and its load balancers work without it.`,
    exit: 1,
  },
} satisfies CodeEntries
