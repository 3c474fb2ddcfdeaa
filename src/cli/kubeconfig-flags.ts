import { problemError } from '../model/problem.js'
import type { KubeconfigSource } from '../operate/access/kubeconfig-target.js'
import type { CommandInput, FlagSpec } from './command.js'

export const kubeconfigFlags: readonly FlagSpec[] = [
  {
    flags: '--kubeconfig <file>',
    about: 'Reach any cluster through its API alone, in place of a cluster file',
  },
  { flags: '--context <name>', about: 'Context of that kubeconfig; by default the current one' },
]

/** Undefined without --kubeconfig. Throws invalid-usage. */
export const parseKubeconfigFlags = (
  { args, flags }: CommandInput,
  command: string,
): KubeconfigSource | undefined => {
  const usageError = (what: string): Error =>
    problemError('invalid-usage', { command, what, remedy: `quorate ${command} --help` })

  if (typeof flags.kubeconfig === 'string') {
    if (args.length > 0) throw usageError('--kubeconfig takes the place of the cluster file')
    return { path: flags.kubeconfig, context: flags.context?.toString() }
  }

  if (flags.context !== undefined) throw usageError('--context needs --kubeconfig')
  if (flags.probeImage !== undefined) throw usageError('--probe-image needs --kubeconfig')
  return undefined
}
