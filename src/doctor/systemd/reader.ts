// Parses a systemd service with its drop-ins and environment files, to find the command line that
// it really runs.

import { posix } from 'node:path'
import type { Reader, Siblings, SourceFile } from '../analyzer.js'
import { type Invocation, parseInvocation, splitArguments } from '../formats/command-line.js'
import {
  joinContinuedLines,
  readEnvironmentFile,
  type Variable,
} from '../formats/environment-file.js'
import {
  getSourceLines,
  isScriptOrDocument,
  isTemplate,
  type Setting,
  templateReason,
} from '../formats/setting.js'
import { InputLimitError, limits } from '../limits.js'

interface Entry extends Setting {
  key: string
}

export interface Unit {
  /** The entries of [Service], followed by those of the drop-ins. */
  service: Entry[]
  /**
   * Lines with flags that systemd ignores because a line continuation is broken. `start` includes
   * these flags, as it will after the correction.
   */
  lost: Setting[]
  /** True for a drop-in whose main unit was not given. */
  isDropIn: boolean
  /** The parsed ExecStart. `words` is the command with its variables replaced. */
  start?: Invocation & { words: Setting[] }
  /** The drop-ins and environment files. */
  parts: SourceFile[]
}

/** The binaries whose units the rules are about. */
export const clusterBinaries = [
  'etcd',
  'kube-apiserver',
  'kube-controller-manager',
  'kube-scheduler',
  'kubelet',
  'kube-proxy',
  'haproxy',
]

export const containerLaunchers = /^(docker|podman|rkt|nerdctl|etcd-wrapper)$/

/** A backslash or a comment at the end of a line that was meant to continue. */
export const brokenContinuation = /(\\[ \t]*(#.*)?|[ \t]#.*)$/

/** systemd.syntax(7): a backslash at the very end continues a line, across comments. */
const parseServiceSection = (file: SourceFile): Pick<Unit, 'service' | 'lost'> => {
  const service: Entry[] = []
  const lost: Setting[] = []
  const lines = getSourceLines(file)
  const isComment = (text: string): boolean => /^\s*[#;]/.test(text)
  const continues = (text: string): boolean => text.endsWith('\\') && !text.endsWith('\\\\')
  let section = ''
  let commandEnd = 0

  for (let i = 0; i < lines.length; i++) {
    const line = i + 1
    let lastLine = lines[i] ?? ''
    if (isComment(lastLine)) continue

    const parts: string[] = []
    while (continues(lastLine) && i + 1 < lines.length) {
      parts.push(lastLine.slice(0, -1))
      lastLine = lines[++i] ?? ''
      if (isComment(lastLine)) lastLine = '\\'
    }

    const text = [...parts, lastLine].join(' \n').trim()
    section = /^\[(.*)\]$/.exec(text)?.[1] ?? section

    const [head, key] = /^(\w+)[ \t]*=[ \t]*/.exec(text) ?? []
    if (section !== 'Service') continue

    if (head && key) {
      service.push({ key, value: text.slice(head.length), file, line })
    } else if (/^--\w/.test(text)) {
      // Flags after a broken continuation. Rejoin them with ExecStart, keeping their line numbers.
      lost.push({ value: text, file, line })
      const command = service.at(-1)
      if (command?.key === 'ExecStart' && lost.length <= limits.includes) {
        command.value = `${command.value.replace(brokenContinuation, '')}${' \n'.repeat(line - commandEnd)}${text}`
      }
    } else {
      continue
    }

    commandEnd = line + text.split('\n').length - 1
  }

  return { service, lost }
}

/** An empty assignment resets the list. */
export const listUnitValues = ({ service }: Pick<Unit, 'service'>, key: string): Setting[] => {
  const entries = service.filter((entry) => entry.key === key)
  return entries.slice(entries.findLastIndex(({ value }) => value === '') + 1)
}

/**
 * A standalone `$NAME` expands to any number of arguments, and `${NAME}` within one argument.
 * Unknown variables are left as they are.
 */
const expandVariables = (
  args: readonly Setting[],
  environment: ReadonlyMap<string, Variable>,
): Setting[] => {
  let size = 0

  const lookUp = (name: string | undefined): Variable | undefined => {
    const variable = environment.get(name ?? '')
    size += variable?.value.length ?? 0
    if (size > limits.fileBytes) {
      throw new InputLimitError('its variables make the command longer than a file may be')
    }

    return variable
  }

  return args.flatMap((arg) => {
    const splitVariable = lookUp(/^\$(\w+)$/.exec(arg.value)?.[1])
    if (splitVariable) return splitArguments(splitVariable)

    const soleVariable = environment.get(/^(?:--[\w-]+=)?\$\{(\w+)\}$/.exec(arg.value)?.[1] ?? '')
    return {
      ...(soleVariable ?? arg),
      value: arg.value.replace(/\$\{(\w+)\}/g, (reference, name: string) =>
        joinContinuedLines(lookUp(name)?.value ?? reference),
      ),
    }
  })
}

const readInvocation = (unit: Unit, siblings: Siblings): Unit['start'] => {
  const [command] = listUnitValues(unit, 'ExecStart')
  if (!command) return undefined

  const args = splitArguments({ ...command, value: command.value.replace(/^[-+!:]+/, '') })
  const { program } = parseInvocation(args)
  // The slice leaves out haproxy, whose rules do not look at its flags.
  const needsEnvironmentFiles =
    clusterBinaries.slice(0, -1).includes(program) ||
    (containerLaunchers.test(program) && /\betcd\b/.test(command.value))
  const environment = new Map<string, Variable>()

  for (const arg of listUnitValues(unit, 'Environment').flatMap(splitArguments)) {
    const [, name, value = ''] = /^(\w+)=(.*)$/s.exec(arg.value) ?? []
    if (name) environment.set(name, { ...arg, value })
  }

  let hasAllSettings = unit.lost.length === 0 && !unit.isDropIn
  const environmentFileEntries = needsEnvironmentFiles
    ? listUnitValues(unit, 'EnvironmentFile')
    : []
  for (const { value, file, line } of environmentFileEntries) {
    const path = value.replace(/^-/, '').replace(/%[pN]/g, posix.basename(file.path, '.service'))
    const environmentFiles = siblings.find(path, file).filter((candidate) => candidate !== file)
    if (environmentFiles.length === 0 && !value.startsWith('-')) {
      siblings.skip(file, line, `${path} is not among the given files`)
    }
    if (environmentFiles.length === 0 || environmentFiles.some(isTemplate)) hasAllSettings = false
    if (unit.parts.push(...environmentFiles) > limits.includes) {
      throw new InputLimitError(`it includes more than ${limits.includes} files`)
    }

    for (const environmentFile of environmentFiles) {
      if (isTemplate(environmentFile)) continue

      for (const [name, variable] of readEnvironmentFile(environmentFile)) {
        environment.set(name, variable)
      }
    }
  }

  const expandedArgs = expandVariables(args, environment)
  const invocation = parseInvocation(expandedArgs)

  // A broken continuation also leaves a stray argument, which must not be reported separately.
  const strays = unit.lost.length > 0 ? [] : invocation.strays
  return {
    ...invocation,
    words: expandedArgs,
    strays,
    isComplete: hasAllSettings && invocation.isComplete,
    file: command.file,
    line: command.line,
    form: 'unit',
    environment,
  }
}

const dropInDirectory = /\.service\.d\/[^/]+\.conf$/

/** Reads a systemd service unit together with its drop-ins and environment files. */
export const systemdReader: Reader<Unit> = {
  name: 'systemd',
  recognises: (file) =>
    /^[ \t]*\[Service\]/m.test(file.text) &&
    !isScriptOrDocument(file) &&
    (file.path.endsWith('.service') ||
      /^\s*\[\w+\]/.test(getSourceLines(file).find((line) => !/^\s*([#;]|$)/.test(line)) ?? '')),
  parse: (file, siblings) => {
    // Doubled backslashes come from a script's here-document, so treat the file as a template.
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

    for (const dropIn of dropIns) siblings.merge(dropIn)
    const sections = [file, ...dropIns].map(parseServiceSection)
    const unit: Unit = {
      service: sections.flatMap((section) => section.service),
      lost: sections.flatMap((section) => section.lost),
      isDropIn,
      parts: dropIns,
    }

    if (unit.lost.length > limits.lostFlags) {
      siblings.skip(file, undefined, `only the first ${limits.lostFlags} lost flags are reported`)
    }

    const invocation = readInvocation(unit, siblings)
    return invocation ? { ...unit, start: invocation } : unit
  },
}
