import { totalmem } from 'node:os'

/**
 * A computer with less memory runs only the small cluster: seven machines take 3 GiB during a
 * drill.
 */
export const defaultClusterMemoryBytes = 5 * 2 ** 30

export const fitsDefaultCluster = (memoryBytes = totalmem()): boolean =>
  memoryBytes >= defaultClusterMemoryBytes
