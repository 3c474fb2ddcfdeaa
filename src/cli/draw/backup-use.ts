import type { Manifest } from '../../backup/manifest.js'

/**
 * What the backup of an observed cluster is good for, because `quorate restore` does not take it.
 * Empty for other backups.
 */
export const backupUse = ({ observed }: Manifest): string =>
  observed
    ? 'It has the data of etcd, and the keys and configuration of the machines. quorate only observed this cluster, so it is restored with\netcdutl and kubeadm. For the steps: quorate explain Q8401\n'
    : ''
