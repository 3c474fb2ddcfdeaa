import type { CodeEntries } from '../problem.js'

/** Q85: quorate adopt on a cluster that it did not build. */
export const adoptCodes = {
  'takeover-obstacle': {
    title: 'A cluster file cannot express the cluster',
    message: '{what}',
    remedy: '{next}',
    explain: `quorate apply writes the configuration of the control plane, the kubelets, kube-proxy, CoreDNS and the load balancers from the
cluster file. A setting that the file cannot express would be lost, so quorate adopt names all of them and stops.

quorate takes over clusters of plain kubeadm with containerd on Debian or Ubuntu, in the versions that it installs itself. It issues
certificates, so the control planes must have the keys of the certificate authorities.`,
    exit: 1,
  },
  'takeover-refused': {
    title: 'The cluster was not adopted',
    message: 'quorate cannot take over this cluster as it is; nothing was changed',
    remedy: 'correct this and run the command again, or check, back up and drill the cluster as it is: quorate adopt --observe {host}',
    explain: `The errors before this one (Q8501) name the reasons. With --observe, quorate installs nothing and needs no cluster file.`,
    exit: 1,
  },
  'cluster-name-taken': {
    title: 'Another cluster has this name',
    message: 'this computer knows another cluster with the name {cluster}',
    remedy: 'choose a name for this one: quorate adopt {host} --name NAME',
    explain: `The state directory has one folder for each name. Without --name, an adopted cluster has the clusterName of kubeadm,
which is "kubernetes" for most clusters.`,
    exit: 1,
  },
} satisfies CodeEntries
