// Parses the command lines of etcd and Kubernetes components. Every flag keeps its file and line,
// so that doctor can point to it.

import { posix } from 'node:path'
import type { SourceFile } from '../analyzer.js'
import type { Variable } from './environment-file.js'
import { isPlaceholder, type Setting } from './setting.js'

/**
 * How a component is started, according to a unit, a pod, an environment file or kubeadm's
 * extraArgs.
 */
export interface Invocation {
  program: string
  file: SourceFile
  line: number
  form: 'unit' | 'pod' | 'environment' | 'yaml' | 'kubeadm'
  /** By name without dashes. */
  flags: Map<string, Setting>
  /** Arguments that belong to no flag. */
  strays: Setting[]
  environment: ReadonlyMap<string, Variable>
  /** True if all settings are known, so that an absent setting has its default value. */
  isComplete: boolean
}

/** Splits at white space outside of quotes. Each argument records the line on which it begins. */
export const splitArguments = ({ value, file, line }: Setting): Setting[] => {
  const args: Setting[] = []
  let arg: Setting | undefined
  let quote = ''
  let currentLine = line
  for (let i = 0; i < value.length; i++) {
    let character = value.charAt(i)
    if (character === '\\' && value[i + 1] === '\n') {
      currentLine++
      i++
      continue
    }

    if (character === '\n') currentLine++
    if (!quote && /[ \t\n\r]/.test(character)) {
      arg = undefined
      continue
    }

    if (!arg) {
      arg = { value: '', file, line: currentLine }
      args.push(arg)
    }

    if (character === '\\') {
      character = value.charAt(++i)
    } else if (character === quote) {
      quote = ''
      character = ''
    } else if (!quote && /["']/.test(character)) {
      quote = character
      character = ''
    }

    arg.value += character
  }

  return args
}

/** Flags that take no value from the next argument. */
export const booleanFlags =
  /^(((peer-)?(client-cert-auth|auto-tls))|force-new-cluster|unsafe-no-fsync|strict-reconfig-check|pre-vote|debug|enable-(v2|pprof|grpc-gateway)|leader-elect|anonymous-auth|allow-privileged)$/

/**
 * Reads `--name=value`, `--name value` and `-name`. An unexpanded variable can stand for any flags,
 * so it makes the result incomplete.
 */
export const parseFlagArguments = (
  args: readonly Setting[],
): Pick<Invocation, 'flags' | 'strays' | 'isComplete'> => {
  const result = { flags: new Map<string, Setting>(), strays: [] as Setting[], isComplete: true }
  for (let i = 0; i < args.length; i++) {
    const arg = args[i]
    const next = args[i + 1]
    if (!arg?.value) continue

    const [, rawName, value] = /^--?([A-Za-z][\w.-]*)(?:=(.*))?$/s.exec(arg.value) ?? []
    const name = rawName?.replaceAll('_', '-')
    if (name === undefined) {
      if (isPlaceholder(arg.value) || /[<$]/.test(args[i - 1]?.value ?? '')) {
        result.isComplete = false
      } else {
        result.strays.push(arg)
      }
    } else if (value !== undefined) {
      result.flags.set(name, { ...arg, value })
    } else if (!next || booleanFlags.test(name) || /^[-–—]/.test(next.value)) {
      result.flags.set(name, { ...arg, value: 'true' })
    } else {
      result.flags.set(name, { ...arg, value: args[++i]?.value ?? '' })
    }
  }

  return result
}

const shellPattern = /^(ba|da|a)?sh$/
const componentPattern = /^(etcd|kube(let|-apiserver|-controller-manager|-scheduler|-proxy))$/

/**
 * Finds the binary and its flags, unwrapping `sh -c`, `env` and `hyperkube`. Anything else that a
 * script does is unknown.
 */
export const parseInvocation = (
  args: readonly Setting[],
): Pick<Invocation, 'program' | 'flags' | 'strays' | 'isComplete'> => {
  const getBaseName = (arg: Setting | undefined): string => posix.basename(arg?.value ?? '')
  const executable = getBaseName(args[0])
  if (executable === 'hyperkube') {
    const subcommand = getBaseName(args[1])
    return {
      program: subcommand.startsWith('kube') ? subcommand : `kube-${subcommand}`,
      ...parseFlagArguments(args.slice(2)),
    }
  }

  let wrappedArgs: Setting[] = []
  if (shellPattern.test(executable)) wrappedArgs = args.slice(2, 3).flatMap(splitArguments)
  else if (executable === 'env') wrappedArgs = args.slice(1)

  const componentIndex = wrappedArgs.findLastIndex(
    (arg, i) =>
      componentPattern.test(getBaseName(arg)) &&
      (i === 0 || /^exec$|^\w+=|[;&]$/.test(wrappedArgs[i - 1]?.value ?? '')),
  )
  if (componentIndex < 0) return { program: executable, ...parseFlagArguments(args.slice(1)) }

  return {
    program: getBaseName(wrappedArgs[componentIndex]),
    flags: parseFlagArguments(wrappedArgs.slice(componentIndex + 1)).flags,
    strays: [],
    isComplete: false,
  }
}

/** Formats a corrected setting in the syntax of its file. */
export const formatSetting = (
  { form, program, flags }: Invocation,
  name: string,
  value: string,
): string => {
  const variable = `ETCD_${name.toUpperCase().replaceAll('-', '_')}`
  const setting = flags.get(name)
  if (program === 'etcd' && (form === 'environment' || (setting && 'isVariable' in setting))) {
    return `${variable}="${value}"`
  }
  if (form === 'yaml') return `${name}: ${value}`
  if (form === 'kubeadm') return `- { name: ${name}, value: "${value}" }`

  return `${form === 'pod' ? '- ' : ''}--${name}=${value}`
}
