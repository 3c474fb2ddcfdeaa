import { existsSync } from 'node:fs'
import { delimiter, join, resolve } from 'node:path'
import type { KubeconfigSource } from '../client/kubeconfig-files.js'
import { problemError } from '../model/problem.js'
import type { CommandInput, FlagSpec } from './command.js'
import type { Context } from './context.js'

export const kubeconfigFlags: readonly FlagSpec[] = [
  {
    flags: '--kubeconfig <file>',
    about: 'Reach any cluster through its API alone, in place of a cluster file; also a list: A:B',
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

/** The files that kubectl reads without --kubeconfig. Undefined if none of them exists. */
export const findDefaultKubeconfig = ({ env, cwd }: Context): string | undefined => {
  const list = env.KUBECONFIG || (env.HOME && join(env.HOME, '.kube', 'config'))
  const exists = (path: string): boolean => path !== '' && existsSync(resolve(cwd, path))

  return list?.split(delimiter).some(exists) ? list : undefined
}
