import { existsSync, readFileSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { isRoomy } from '../config/roomy.js'
import { problemError } from '../model/problem.js'
import { subject } from '../model/subject.js'
import type { ArgumentSpec, FlagSpec, Given } from './command.js'
import type { Context } from './context.js'

export const fileArgument: ArgumentSpec = {
  name: 'file',
  about:
    'Cluster file, or the name of a cluster; without one: $QUORATE_FILE, then ./cluster.yaml, then the built-in cluster demo',
  completes: 'file',
}

export const ownFileArgument: ArgumentSpec = {
  name: 'file',
  about: 'Cluster file; without one: $QUORATE_FILE, then ./cluster.yaml',
  completes: 'file',
}

/** For commands whose arguments are not the file. */
export const fileFlag: FlagSpec = { flags: '--file <file>', about: fileArgument.about }

/** For commands whose first argument is a machine. */
export const machineArgument: ArgumentSpec = {
  name: 'machine',
  about: 'Name of the machine in the file',
  required: true,
  completes: 'machine',
}

/** The cluster file of a command. Undefined for the built-in cluster. */
export const clusterFile = (given: string | undefined, context: Context): string | undefined => {
  const isFile =
    given !== undefined &&
    statSync(resolve(context.cwd, given), { throwIfNoEntry: false })?.isFile()
  subject.file = isFile ? given : undefined
  if (given) return given
  if (context.env.QUORATE_FILE) return context.env.QUORATE_FILE

  return existsSync(join(context.cwd, 'cluster.yaml')) ? 'cluster.yaml' : undefined
}

/** The same for commands that do not support the built-in cluster. Throws cluster-file-missing. */
export const ownClusterFile = (
  given: string | undefined,
  context: Context,
  command: string,
): string => {
  const file = clusterFile(given, context)
  // The file that this command writes describes the built-in cluster of this computer.
  const init = `quorate init --profile none${isRoomy() ? '' : ' --balancers 0 --workers 0'}`
  if (file === undefined) throw problemError('cluster-file-missing', { command, init })

  return file
}

/**
 * Names of machines can have dots, and another file can have the name of a machine. So in doubt,
 * the content decides.
 */
const isClusterFile = (word: string, { cwd }: Context): boolean => {
  if (/\.(ya?ml|json)$|^[^=]*\//i.test(word)) return true

  try {
    return (
      statSync(resolve(cwd, word)).isFile() &&
      /apiVersion\W+quorate\.dev\//.test(readFileSync(resolve(cwd, word), 'utf8'))
    )
  } catch {
    return false
  }
}

/**
 * Arguments of commands for several machines. The file can be one of them, or the value of --file.
 */
export const machinesAndFile = (
  { args, flags }: Given,
  context: Context,
  command: string,
): { machines: string[]; file: string } => {
  const misuse = (what: string): Error =>
    problemError('invalid-usage', { command, what, remedy: `quorate ${command} --help` })

  const files = args.filter((word) => isClusterFile(word, context))
  const machines = args.filter((word) => !files.includes(word))
  if (machines.length === 0) throw misuse('machine is missing')

  const [file, second] = new Set(typeof flags.file === 'string' ? [...files, flags.file] : files)
  if (second !== undefined) throw misuse(`${file} and ${second} are two cluster files; name one`)

  return { machines, file: ownClusterFile(file, context, command) }
}
