import type { Manifest } from '../../backup/manifest.js'

/**
 * Explains how to restore the backup of an observed cluster, which `quorate restore` rejects. Empty
 * for other backups.
 */
export const renderObservedBackupNotice = ({ observed }: Manifest): string =>
  observed
    ? 'It has the etcd data, and the keys and configuration of the machines. quorate only observed this cluster, so it is restored with\netcdutl and kubeadm. For the steps: quorate explain Q8401\n'
    : ''
