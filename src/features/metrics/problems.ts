import type { CodeEntries } from '../../model/problem.js'

/** Problems with metrics and the generated Prometheus configuration. */
export const monitoringCodes = {
  'Q7601 metrics-not-enabled': {
    title: 'Cluster publishes no metrics',
    message: '{cluster} has no spec.metrics, so Prometheus has nothing to scrape',
    remedy:
      'add "metrics: { enabled: true }" to spec and run {apply}. Or run quorate exporter, and add --exporter HOST:PORT',
    explain: `With spec.metrics, the machines publish metrics themselves. A hosted control plane and
an observed cluster cannot have this field. For them, Prometheus scrapes quorate exporter.`,
    exit: 2,
  },
  'Q7602 metrics-not-scraped': {
    title: 'Prometheus cannot scrape metrics',
    message: 'Prometheus cannot scrape {job} of {cluster}',
    remedy: 'read the error on the Targets page of Prometheus, and compare it with quorate status',
    explain: `This page is the runbook for alerts. While metrics are missing, other failures can go
unnoticed.

  all jobs             the cluster is down, or the network between Prometheus and the machines is interrupted
  quorate-apiserver    with status 401 or an unknown authority, the keys of the cluster have changed. Give
                       Prometheus the token and certificate that quorate metrics config writes now
  quorate-machine      the service quorate-metrics or quorate-metrics-collect has stopped; quorate apply starts it
  quorate-exporter     the exporter does not run, listens on another address, or cannot reach the cluster

If machines have left the cluster, run quorate metrics config again and reload Prometheus.`,
    exit: 1,
  },
  'Q7603 metrics-token-missing': {
    title: 'No token for the metrics',
    message: '{cluster} has no token in the Secret kube-system/quorate-metrics',
    remedy: 'run {apply}, then the same command again',
    explain: `quorate creates this Secret when it applies a file with spec.metrics, and the
controller manager fills it. Either the file was not applied yet, or somebody deleted the Secret.
Nothing was written.`,
    exit: 1,
  },
  'Q7604 prometheus-config-exists': {
    title: 'Directory has another Prometheus configuration',
    message: '{file} exists, and quorate did not write it',
    remedy:
      'choose another directory with --out, and copy scrape_configs and rule_files from there to your file',
    explain:
      'quorate metrics config replaces prometheus.yml only if its first line says that this command wrote it. Nothing was written.',
    exit: 2,
  },
  'Q7605 cluster-differs-from-file': {
    title: 'Cluster differs from its file',
    message: '{cluster} differs from its cluster file',
    remedy: 'quorate plan',
    explain: `This page is the runbook for an alert. The cluster file was edited but not applied, a
change or an upgrade was not completed, or something that quorate manages is missing. quorate plan
lists the differences, and quorate apply (in a lab: quorate up) removes them.`,
    exit: 4,
  },
  'Q1790 metrics-not-possible': {
    title: 'Metrics not possible for this cluster',
    message: '{field} cannot work, because {reason}',
    remedy: '{remedy}',
    explain: `spec.metrics exposes the metrics of the components that quorate runs on the machines
of the cluster, at the address of each machine. The statistics page is a part of haproxy.`,
    exit: 2,
  },
  'Q4661 metrics-not-served': {
    title: 'Machine does not serve its metrics',
    message: 'the metrics service does not start: {reason}',
    remedy:
      'if another process uses port 8405 or 8406, give it another one. To find it, run on {machine}: ss -ltnp',
    explain: `quorate-metrics.service serves the metrics of the machine and of haproxy, and tries to
start every five seconds. The cluster and its load balancers work without it.`,
    exit: 1,
  },
} satisfies CodeEntries
