import { posix } from 'node:path'
import { commandOf, type Invocation, wordsOf } from '../formats/command-line.js'
import { joined, readEnvironmentFile, type Variable } from '../formats/environment-file.js'
import { isProse, isTemplate, linesOf, type Setting, templateReason } from '../formats/setting.js'
import { BeyondLimit, limits } from '../limits.js'
import type { Reader, Siblings, SourceFile } from '../program.js'

interface Entry extends Setting {
  key: string
}

export interface Unit {
  /** The entries of [Service], followed by those of the drop-ins. */
  service: Entry[]
  /**
   * Lines with flags that continue no command, so that systemd ignores them. `start` has them, as
   * it will after the correction.
   */
  lost: Setting[]
  /** Only a part of a unit that was not given. */
  isDropIn: boolean
  /** `words` is the command with its variables replaced. */
  start?: Invocation & { words: Setting[] }
  /** The drop-ins and environment files. */
  parts: SourceFile[]
}

/** The programs whose units the rules are about. */
export const clusterPrograms = [
  'etcd',
  'kube-apiserver',
  'kube-controller-manager',
  'kube-scheduler',
  'kubelet',
  'kube-proxy',
  'haproxy',
]

export const containerPrograms = /^(docker|podman|rkt|nerdctl|etcd-wrapper)$/

/** A backslash or a remark at the end of a line that was meant to continue. */
export const brokenEnd = /(\\[ \t]*(#.*)?|[ \t]#.*)$/

/** systemd.syntax(7): a backslash at the very end continues a line, across comments. */
const entriesOf = (file: SourceFile): Pick<Unit, 'service' | 'lost'> => {
  const [service, lost]: [Entry[], Setting[]] = [[], []]
  const lines = linesOf(file)
  const isComment = (text: string): boolean => /^\s*[#;]/.test(text)
  const continues = (text: string): boolean => text.endsWith('\\') && !text.endsWith('\\\\')
  let [section, commandEnd] = ['', 0]

  for (let i = 0; i < lines.length; i++) {
    const line = i + 1
    let last = lines[i] ?? ''
    if (isComment(last)) continue

    const parts: string[] = []
    while (continues(last) && i + 1 < lines.length) {
      parts.push(last.slice(0, -1))
      last = lines[++i] ?? ''
      if (isComment(last)) last = '\\'
    }

    const text = [...parts, last].join(' \n').trim()
    section = /^\[(.*)\]$/.exec(text)?.[1] ?? section

    const [head, key] = /^(\w+)[ \t]*=[ \t]*/.exec(text) ?? []
    if (section !== 'Service') continue

    if (head && key) {
      service.push({ key, value: text.slice(head.length), file, line })
    } else if (/^--\w/.test(text)) {
      lost.push({ value: text, file, line })
      const command = service.at(-1)
      if (command?.key === 'ExecStart' && lost.length <= limits.includes) {
        command.value = `${command.value.replace(brokenEnd, '')}${' \n'.repeat(line - commandEnd)}${text}`
      }
    } else {
      continue
    }

    commandEnd = line + text.split('\n').length - 1
  }

  return { service, lost }
}

/** An empty assignment resets the list. */
export const listOf = ({ service }: Pick<Unit, 'service'>, key: string): Setting[] => {
  const all = service.filter((entry) => entry.key === key)
  return all.slice(all.findLastIndex(({ value }) => value === '') + 1)
}

/**
 * `$NAME` as a word becomes any number of words, `${NAME}` a part of one. Unknown variables stay.
 */
const expanded = (
  words: readonly Setting[],
  environment: ReadonlyMap<string, Variable>,
): Setting[] => {
  let size = 0

  const use = (name: string | undefined): Variable | undefined => {
    const variable = environment.get(name ?? '')
    size += variable?.value.length ?? 0
    if (size > limits.fileBytes) {
      throw new BeyondLimit('its variables make the command longer than a file may be')
    }

    return variable
  }

  return words.flatMap((word) => {
    const whole = use(/^\$(\w+)$/.exec(word.value)?.[1])
    if (whole) return wordsOf(whole)

    const only = environment.get(/^(?:--[\w-]+=)?\$\{(\w+)\}$/.exec(word.value)?.[1] ?? '')
    return {
      ...(only ?? word),
      value: word.value.replace(/\$\{(\w+)\}/g, (all, name: string) =>
        joined(use(name)?.value ?? all),
      ),
    }
  })
}

const startOf = (unit: Unit, siblings: Siblings): Unit['start'] => {
  const [command] = listOf(unit, 'ExecStart')
  if (!command) return undefined

  const words = wordsOf({ ...command, value: command.value.replace(/^[-+!:]+/, '') })
  const { program } = commandOf(words)
  const matters =
    clusterPrograms.slice(0, -1).includes(program) ||
    (containerPrograms.test(program) && /\betcd\b/.test(command.value))
  const environment = new Map<string, Variable>()

  for (const word of listOf(unit, 'Environment').flatMap(wordsOf)) {
    const [, name, value = ''] = /^(\w+)=(.*)$/s.exec(word.value) ?? []
    if (name) environment.set(name, { ...word, value })
  }

  let hasAll = unit.lost.length === 0 && !unit.isDropIn
  for (const { value, file, line } of matters ? listOf(unit, 'EnvironmentFile') : []) {
    const path = value.replace(/^-/, '').replace(/%[pN]/g, posix.basename(file.path, '.service'))
    const found = siblings.find(path, file).filter((one) => one !== file)
    if (found.length === 0 && !value.startsWith('-')) {
      siblings.skip(file, line, `${path} is not among the given files`)
    }
    if (found.length === 0 || found.some(isTemplate)) hasAll = false
    if (unit.parts.push(...found) > limits.includes) {
      throw new BeyondLimit(`it includes more than ${limits.includes} files`)
    }

    for (const one of found) {
      if (!isTemplate(one)) {
        for (const [name, variable] of readEnvironmentFile(one)) environment.set(name, variable)
      }
    }
  }

  const all = expanded(words, environment)
  const started = commandOf(all)

  // A backslash with a space after it is the cause of lost lines, not a further mistake.
  const strays = unit.lost.length > 0 ? [] : started.strays
  return {
    ...started,
    words: all,
    strays,
    isComplete: hasAll && started.isComplete,
    file: command.file,
    line: command.line,
    form: 'unit',
    environment,
  }
}

const dropInDirectory = /\.service\.d\/[^/]+\.conf$/

export const systemdReader: Reader<Unit> = {
  name: 'systemd',
  recognises: (file) =>
    /^[ \t\uFEFF]*\[Service\]/m.test(file.text) &&
    !isProse(file) &&
    (file.path.endsWith('.service') ||
      /^\s*\[\w+\]/.test(linesOf(file).find((line) => !/^\s*([#;]|$)/.test(line)) ?? '')),
  parse: (file, siblings) => {
    // Doubled backslashes are from a here-document of a script.
    if (isTemplate(file) || / \\\\\r?$/m.test(file.text)) {
      return void siblings.skip(file, undefined, templateReason)
    }

    const name = posix.basename(file.path)
    const isDropIn =
      dropInDirectory.test(file.path) || (name.endsWith('.conf') && !file.text.includes('[Unit]'))

    const dropIns = siblings.files
      .filter(
        (candidate) =>
          dropInDirectory.test(candidate.path) &&
          posix.basename(posix.dirname(candidate.path)) === `${name}.d` &&
          !isTemplate(candidate),
      )
      .sort((a, b) => (posix.basename(a.path) < posix.basename(b.path) ? -1 : 1))

    const isOverridden =
      /(^|\/)lib\/systemd\/system\//.test(file.path) &&
      siblings.files.some(({ path }) => path.endsWith(`etc/systemd/system/${name}`))
    if (isOverridden) {
      return void siblings.skip(file, undefined, 'the unit of the same name in /etc replaces it')
    }

    for (const one of dropIns) siblings.merge(one)
    const all = [file, ...dropIns].map(entriesOf)
    const unit: Unit = {
      service: all.flatMap((one) => one.service),
      lost: all.flatMap((one) => one.lost),
      isDropIn,
      parts: dropIns,
    }

    const start = startOf(unit, siblings)
    return start ? { ...unit, start } : unit
  },
}
