/** Desired state of one file. It is written atomically. */
export interface FileSpec {
  path: string
  content: string | Uint8Array
  /** Default 0o644. Keys and kubeconfigs are 0o600. */
  mode?: number
}

/**
 * A file that quorate manages on a machine, and the unit that reads it. If the file changes while
 * the unit runs, the unit is restarted or reloaded.
 */
export interface ManagedFile extends FileSpec {
  /** systemd unit with suffix. */
  unit?: string
  /** Default restart. */
  action?: 'restart' | 'reload'
  /** Its content appears in no plan, and the machine keeps no record of it. */
  isSecret?: boolean
  /**
   * Set if this file is a template: the rendered file that components read, which can contain
   * passwords. Its `content` throws secret-missing if one cannot be read.
   */
  filled?: { path: string; content: () => string; unit?: string }
}

/** Directory for quorate's own binaries and scripts on a machine. Owned by root, not in PATH. */
export const libexec = '/usr/local/libexec/quorate'
/** Directory for certificates and keys, the same as kubeadm's. */
export const pkiDir = '/etc/kubernetes/pki'
/** CAs that the components of a node trust. */
export const caPath = `${pkiDir}/ca.crt`
/** Credentials of the kubelet, and the address where it reaches the API. */
export const kubeletKubeconfig = '/etc/kubernetes/kubelet.conf'
/**
 * The CA that signs kubelet certificates. controller-manager accepts only one certificate
 * here; ca.crt can have several.
 */
export const signingCaPath = `${pkiDir}/signing-ca.crt`

/** Has a copy of each file as quorate last wrote it. guest/observe/machine-facts.sh uses it too. */
export const recordsDirectory = '/var/lib/quorate/written'
