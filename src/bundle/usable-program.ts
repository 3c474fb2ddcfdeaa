import { basename } from 'node:path'
import { defaultProcessor, runsHere } from '../base/processor.js'
import { describeError } from '../base/reason.js'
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

/** That of Ubuntu 22.04, the oldest system of a host. */
const newestGlibc = 35

const linkageProblem = (
  { processor, loader, libraries, glibc }: Linkage,
  desired: string,
): string | undefined => {
  if (processor !== desired) return `is for the architecture ${processor}, not ${desired}`
  if (loader !== undefined && !glibcLoaders.includes(loader)) {
    return `needs the loader ${loader}, which machines do not have`
  }

  const others = libraries.filter(
    (name) => !glibcLibraries.includes(name) && name !== basename(loader ?? ''),
  )
  if (others.length > 0) return `needs ${others.join(' and ')}, which machines do not have`

  return glibc > newestGlibc
    ? `needs glibc 2.${glibc}, and machines may have 2.${newestGlibc}`
    : undefined
}

const versionArguments: Readonly<Record<string, readonly string[]>> = {
  kubeadm: ['version', '--output=short'],
  kubectl: ['version', '--client'],
}

/**
 * Why a program of Kubernetes cannot serve as this version on machines and in images. If this
 * computer can, it asks the program for its version.
 */
export const whyUnusable = async (
  path: string,
  version: string,
  signal?: AbortSignal,
  processor = defaultProcessor(),
): Promise<string | undefined> => {
  const linkage = await readLinkage(path)
  const problem = linkage ? linkageProblem(linkage, processor) : 'is not a program for Linux'
  if (problem || !runsHere(processor)) return problem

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
