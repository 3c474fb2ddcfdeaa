import { basename } from 'node:path'
import { canRunLocally, getDefaultArch } from '../base/architecture.js'
import { describeError } from '../base/describe-error.js'
import { runProcess } from '../machine/process.js'
import { type Linkage, readLinkage } from './linkage.js'

const glibcLoaders = ['/lib64/ld-linux-x86-64.so.2', '/lib/ld-linux-aarch64.so.1']

/** Every host has these, and images get them from Debian. */
const glibcLibraries = [
  'libc.so.6',
  'libdl.so.2',
  'libm.so.6',
  'libpthread.so.0',
  'libresolv.so.2',
  'librt.so.1',
]

/** The glibc of Ubuntu 22.04, the oldest supported host OS. */
const maxGlibcMinor = 35

const findLinkageProblem = (
  { processor: architecture, loader, libraries, glibc }: Linkage,
  desiredArchitecture: string,
): string | undefined => {
  if (architecture !== desiredArchitecture) {
    return `is for the architecture ${architecture}, not ${desiredArchitecture}`
  }
  if (loader !== undefined && !glibcLoaders.includes(loader)) {
    return `needs the loader ${loader}, which machines do not have`
  }

  const missingLibraries = libraries.filter(
    (name) => !glibcLibraries.includes(name) && name !== basename(loader ?? ''),
  )
  if (missingLibraries.length > 0) {
    return `needs ${missingLibraries.join(' and ')}, which machines do not have`
  }

  return glibc > maxGlibcMinor
    ? `needs glibc 2.${glibc}, and machines may have 2.${maxGlibcMinor}`
    : undefined
}

const versionArguments: Readonly<Record<string, readonly string[]>> = {
  kubeadm: ['version', '--output=short'],
  kubectl: ['version', '--client'],
}

/**
 * Returns why a Kubernetes binary cannot be used as this version on machines and in images, or
 * undefined if it can. If the binary runs on this computer, its reported version is checked too.
 */
export const findBinaryProblem = async (
  path: string,
  version: string,
  signal?: AbortSignal,
  architecture = getDefaultArch(),
): Promise<string | undefined> => {
  const linkage = await readLinkage(path)
  const problem = linkage ? findLinkageProblem(linkage, architecture) : 'is not a Linux binary'
  if (problem || !canRunLocally(architecture)) return problem

  try {
    const argv = [path, ...(versionArguments[basename(path)] ?? ['--version'])] as const
    const { stdout } = await runProcess(argv, { timeoutMs: 120_000, ...(signal ? { signal } : {}) })
    const [reported = 'no version'] = /\bv\d+\.\S+/.exec(stdout) ?? []
    return reported === version ? undefined : `reports ${reported}`
  } catch (error) {
    signal?.throwIfAborted()
    return `does not run: ${describeError(error)}`
  }
}
