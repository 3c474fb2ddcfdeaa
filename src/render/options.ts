/** Properties of machines that are not in the cluster file. */
export interface RenderOptions {
  /**
   * Lab machines: a shared kernel, few privileges, no registry, and no other purpose than this
   * cluster.
   */
  lab: boolean
  /** An existing host. The user may have configured containerd. */
  isHost?: boolean
  /**
   * Number of threads of a Go program that may run at once, for machines that share the CPUs of one
   * computer. Absent = each machine has its own CPUs. Without this limit, a Go program would spend
   * a quarter of its time waking threads.
   */
  goThreads?: number
  /** Undefined = the packages and paths of Debian. */
  family?: 'rhel' | undefined
  /** PRETTY_NAME of os-release(5). Undefined = that of a lab machine. */
  os?: string | undefined
  /** File with the name servers for pods. Undefined = /etc/resolv.conf. */
  resolvConf?: string
  /** Number of CPUs of the machine. Absent = enough for a control plane. */
  processors?: number
}

/**
 * A machine that quorate created. `lab` alone is also true for an existing host that is a
 * container.
 */
export const isLabMachine = ({ lab, isHost }: RenderOptions): boolean => lab && !isHost
