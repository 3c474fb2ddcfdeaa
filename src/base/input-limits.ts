const mebibyte = 1024 ** 2

/**
 * How large an input may be. Parsing YAML takes about a hundred times the size of the text in memory.
 * docs/reference/input-limits.md is generated from these. doctor has its own in doctor/limits.ts.
 */
export const inputLimits = {
  clusterFileBytes: 4 * mebibyte,
  /** Kubernetes supports 5,000 nodes. Balancers and etcd members can be machines of their own. */
  machines: 5100,
  /** Uses of YAML anchors in a cluster file. */
  aliases: 20_000,
  kubeconfigBytes: 8 * mebibyte,
  manifestBytes: 32 * mebibyte,
  /** Keys, passphrases and credentials. */
  credentialBytes: mebibyte,
  /** Each file in a backup, except the snapshot of etcd. */
  backupFileBytes: 64 * mebibyte,
  /** The index of a bundle archive, and the manifest of an image. */
  indexBytes: 4 * mebibyte,
  /** One response of a server, such as a page of a list. */
  responseBytes: 256 * mebibyte,
  /** Kubernetes supports 150,000 pods, and each can have several objects of another kind. */
  listItems: 1_000_000,
  listPages: 20_000,
  listMs: 10 * 60_000,
} as const
