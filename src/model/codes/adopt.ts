import type { CodeEntries } from '../problem.js'

/** Q85: quorate adopt on a cluster that it did not build. */
export const adoptCodes = {
  'Q8503 cluster-name-taken': {
    title: 'Another cluster has this name',
    message: 'this computer knows another cluster with the name {cluster}',
    remedy: 'choose a name for this one: quorate adopt {host} --name NAME',
    explain: `The state directory has one folder for each name. Without --name, an adopted cluster has the clusterName of kubeadm,
which is "kubernetes" for most clusters.`,
    exit: 1,
  },
} satisfies CodeEntries
