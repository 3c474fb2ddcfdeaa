// Recognises exhausted limits of the kernel in a log line. The kernel reports most of them with the
// error of a full disk (ENOSPC, EDQUOT) or of too many open files (EMFILE), so only the operation
// that failed tells which limit it is.

export interface KernelLimit {
  /** Completes "it has run out of". */
  resource: string
  /** The sysctls that set the limit, each with the amount by which to raise it. */
  sysctls?: Readonly<Record<string, number>>
  /** What the owner of the machine has to do, if no sysctl helps. */
  action?: string
}

const noSpace = /no space left on device/i
const tooManyFiles = /too many open files/i

/** Go names the call and the file, so a full disk shows even if the file was to be watched. */
const failedWrite =
  /\b(?:write|open|mkdir|f?sync|rename|symlink) \/(?!sys\/)[^:]*: no space left on device/i

/** The first row whose patterns all match counts. */
const limits: readonly [patterns: readonly RegExp[], limit: KernelLimit][] = [
  [
    [noSpace, /inotify|failed to watch|add(ing)? watch/i],
    { resource: 'inotify watches', sysctls: { 'fs.inotify.max_user_watches': 524_288 } },
  ],
  [
    [noSpace, /(mkdir|write) \/sys\/fs\/cgroup|cgroup configuration/],
    { resource: 'cgroups', action: 'reboot it, which frees the cgroups of ended containers' },
  ],
  [
    [noSpace, /error mounting|failed to mount|mount\(2\)/],
    { resource: 'mounts', sysctls: { 'fs.mount-max': 100_000 } },
  ],
  [
    [noSpace, /unshare|fork\/exec/],
    { resource: 'namespaces', action: 'raise the sysctls user.max_*_namespaces' },
  ],
  [
    [/disk quota exceeded/i, /session key/],
    {
      resource: 'kernel keyrings',
      sysctls: { 'kernel.keys.root_maxkeys': 1_000_000, 'kernel.keys.root_maxbytes': 25_000_000 },
    },
  ],
  [
    [/too many open files in system/i],
    { resource: 'file handles', sysctls: { 'fs.file-max': 1_048_576 } },
  ],
  [
    // While it completes its options, kube-proxy returns the error of its watcher as it is.
    [tooManyFiles, /inotify|fsnotify|watcher|failed complete: too many/i],
    { resource: 'inotify instances', sysctls: { 'fs.inotify.max_user_instances': 8192 } },
  ],
  [
    [tooManyFiles],
    {
      resource: 'file descriptors',
      action: "raise LimitNOFILE in a drop-in of the service's unit",
    },
  ],
  [
    [/newosproc|pthread_create failed|fork\/exec .*resource temporarily unavailable/],
    {
      resource: 'processes',
      action: 'end processes that have leaked, or raise kernel.pid_max and kernel.threads-max',
    },
  ],
]

export const findKernelLimit = (line: string): KernelLimit | undefined => {
  if (failedWrite.test(line)) return undefined

  return limits.find(([patterns]) => patterns.every((pattern) => pattern.test(line)))?.[1]
}
