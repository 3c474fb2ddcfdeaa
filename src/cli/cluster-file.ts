// Decides which cluster file a command works on, and declares the arguments that name it.

import { existsSync, readFileSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { fitsDefaultCluster } from '../config/lab-memory.js'
import { hintContext } from '../model/hint-context.js'
import { problemError } from '../model/problem.js'
import type { ArgumentSpec, CommandInput, FlagSpec } from './command.js'
import type { Context } from './context.js'

export const fileArgument: ArgumentSpec = {
  name: 'file',
  about:
    'Cluster file, or the name of a cluster; without one: $QUORATE_FILE, then ./cluster.yaml, then the built-in cluster demo',
  completes: 'file',
}

/** For commands that do not fall back to the built-in cluster. */
export const requiredFileArgument: ArgumentSpec = {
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

/**
 * Chooses the cluster file: the argument, then $QUORATE_FILE, then ./cluster.yaml. Returns
 * undefined for the built-in cluster.
 */
export const resolveClusterFile = (
  argument: string | undefined,
  context: Context,
): string | undefined => {
  const isFile =
    argument !== undefined &&
    statSync(resolve(context.cwd, argument), { throwIfNoEntry: false })?.isFile()
  // Remember the path, so that commands suggested in error hints name the same file.
  hintContext.file = isFile ? argument : undefined

  if (argument) return argument
  if (context.env.QUORATE_FILE) return context.env.QUORATE_FILE

  return existsSync(join(context.cwd, 'cluster.yaml')) ? 'cluster.yaml' : undefined
}

/**
 * Like `resolveClusterFile`, but throws cluster-file-missing instead of using the built-in cluster.
 */
export const requireClusterFile = (
  argument: string | undefined,
  context: Context,
  command: string,
): string => {
  const file = resolveClusterFile(argument, context)
  // Suggest the `init` command whose output matches this computer's built-in cluster.
  const init = `quorate init --profile none${fitsDefaultCluster() ? '' : ' --balancers 0 --workers 0'}`
  if (file === undefined) throw problemError('cluster-file-missing', { command, init })

  return file
}

/**
 * Tells a cluster file from a machine name. Machine names can contain dots, and an unrelated file
 * can be named like a machine, so an ambiguous argument is decided by the file's content.
 */
const isClusterFile = (argument: string, { cwd }: Context): boolean => {
  if (/\.(ya?ml|json)$|^[^=]*\//i.test(argument)) return true

  try {
    return (
      statSync(resolve(cwd, argument)).isFile() &&
      /apiVersion\W+quorate\.dev\//.test(readFileSync(resolve(cwd, argument), 'utf8'))
    )
  } catch {
    return false
  }
}

/**
 * Parses the arguments of a command that takes several machines. The cluster file can be among
 * them, or the value of --file.
 */
export const parseMachinesAndFile = (
  { args, flags }: CommandInput,
  context: Context,
  command: string,
): { machines: string[]; file: string } => {
  const usageError = (reason: string): Error =>
    problemError('invalid-usage', { command, what: reason, remedy: `quorate ${command} --help` })

  const files = args.filter((argument) => isClusterFile(argument, context))
  const machines = args.filter((argument) => !files.includes(argument))
  if (machines.length === 0) throw usageError('machine is missing')

  const [file, otherFile] = new Set(typeof flags.file === 'string' ? [...files, flags.file] : files)
  if (otherFile !== undefined) {
    throw usageError(`${file} and ${otherFile} are two cluster files; name one`)
  }

  return { machines, file: requireClusterFile(file, context, command) }
}
