import { posix } from 'node:path'
import type { SourceFile } from '../program.js'
import type { Variable } from './environment-file.js'
import { isPlaceholder, type Setting } from './setting.js'

/** One start of a program, from a unit, a pod, an environment file or kubeadm's extraArgs. */
export interface Invocation {
  program: string
  file: SourceFile
  line: number
  form: 'unit' | 'pod' | 'environment' | 'yaml' | 'kubeadm'
  /** By name without dashes. */
  flags: Map<string, Setting>
  /** Words that belong to no flag. */
  strays: Setting[]
  environment: ReadonlyMap<string, Variable>
  /** All settings are known, so that one that is absent has its default. */
  isComplete: boolean
}

/** Splits at white space outside of quotes. A word has the line on which it begins. */
export const wordsOf = ({ value, file, line }: Setting): Setting[] => {
  const words: Setting[] = []
  let [word, quote, at] = [undefined as Setting | undefined, '', line]
  for (let i = 0; i < value.length; i++) {
    let character = value.charAt(i)
    if (character === '\\' && value[i + 1] === '\n') {
      at++
      i++
      continue
    }

    if (character === '\n') at++
    if (!quote && /[ \t\n\r]/.test(character)) {
      word = undefined
      continue
    }

    if (!word) {
      word = { value: '', file, line: at }
      words.push(word)
    }

    if (character === '\\') character = value.charAt(++i)
    else if (character === quote) [quote, character] = ['', '']
    else if (!quote && /["']/.test(character)) [quote, character] = [character, '']

    word.value += character
  }

  return words
}

/** Flags that take no value from the next word. */
export const switches =
  /^(((peer-)?(client-cert-auth|auto-tls))|force-new-cluster|unsafe-no-fsync|strict-reconfig-check|pre-vote|debug|enable-(v2|pprof|grpc-gateway)|leader-elect|anonymous-auth|allow-privileged)$/

/**
 * Reads `--name=value`, `--name value` and `-name`. A word that is still a variable can stand for
 * any flags.
 */
export const flagsOf = (
  words: readonly Setting[],
): Pick<Invocation, 'flags' | 'strays' | 'isComplete'> => {
  const result = { flags: new Map<string, Setting>(), strays: [] as Setting[], isComplete: true }
  for (let i = 0; i < words.length; i++) {
    const [word, next] = [words[i], words[i + 1]]
    if (!word?.value) continue

    const [, written, value] = /^--?([A-Za-z][\w.-]*)(?:=(.*))?$/s.exec(word.value) ?? []
    const name = written?.replaceAll('_', '-')
    if (name === undefined) {
      if (isPlaceholder(word.value) || /[<$]/.test(words[i - 1]?.value ?? '')) {
        result.isComplete = false
      } else {
        result.strays.push(word)
      }
    } else if (value !== undefined) {
      result.flags.set(name, { ...word, value })
    } else if (!next || switches.test(name) || /^[-–—]/.test(next.value)) {
      result.flags.set(name, { ...word, value: 'true' })
    } else {
      result.flags.set(name, { ...word, value: words[++i]?.value ?? '' })
    }
  }

  return result
}

const shell = /^(ba|da|a)?sh$/
const server = /^(etcd|kube(let|-apiserver|-controller-manager|-scheduler|-proxy))$/

/**
 * The program and its flags. Looks through `sh -c`, `env` and `hyperkube`; what else a script does
 * is unknown.
 */
export const commandOf = (
  words: readonly Setting[],
): Pick<Invocation, 'program' | 'flags' | 'strays' | 'isComplete'> => {
  const nameOf = (word: Setting | undefined): string => posix.basename(word?.value ?? '')
  const first = nameOf(words[0])
  if (first === 'hyperkube') {
    const part = nameOf(words[1])
    return { program: part.startsWith('kube') ? part : `kube-${part}`, ...flagsOf(words.slice(2)) }
  }

  const inner = shell.test(first)
    ? words.slice(2, 3).flatMap(wordsOf)
    : first === 'env'
      ? words.slice(1)
      : []

  const start = inner.findLastIndex(
    (word, i) =>
      server.test(nameOf(word)) &&
      (i === 0 || /^exec$|^\w+=|[;&]$/.test(inner[i - 1]?.value ?? '')),
  )
  if (start < 0) return { program: first, ...flagsOf(words.slice(1)) }

  return {
    program: nameOf(inner[start]),
    flags: flagsOf(inner.slice(start + 1)).flags,
    strays: [],
    isComplete: false,
  }
}

/** A corrected setting in the notation of its file. */
export const written = (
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
