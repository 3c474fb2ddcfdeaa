// Builds corrections (the fixes shown with doctor's findings) that set or remove flags, in the
// syntax of the file: systemd unit, environment file, pod manifest or YAML.

import { createEdits, toLocated } from '../correction.js'
import { formatSetting, type Invocation } from './command-line.js'
import { getSourceLines, type Setting } from './setting.js'

type SourceLine = Pick<Setting, 'file' | 'line'>

const getLineText = ({ file, line }: SourceLine): string =>
  getSourceLines(file)[line - 1]?.trim() ?? ''

/** Matches the name as a flag, variable or key, with the separator before its value. */
const buildNamePattern = (name: string): string =>
  `((?:^|[\\s"'{[,]|--|ETCD_)${name.replace(/\W/g, '[-_]')}["']?(?:[ \\t]*[=:][ \\t]*|[ \\t]+)["']?)`

/**
 * Returns the setting's line with a new value, or undefined if the old value does not appear there
 * literally.
 */
export const replaceSettingValue = (
  setting: Setting,
  name: string,
  value: string,
): string | undefined => {
  const pattern = new RegExp(
    `${buildNamePattern(name)}${setting.value.replace(/[^\w\s]/g, '\\$&')}(?=$|[\\s"'\\\\,}])`,
    'i',
  )

  return pattern.test(getLineText(setting))
    ? getLineText(setting).replace(pattern, (_, before: string) => before + value)
    : undefined
}

export const replaceLine = (findingLine: SourceLine, target: SourceLine, line: string): string[] =>
  createEdits(toLocated(findingLine)).replace(toLocated(target), line)

/**
 * Finds a setting that has a line to itself, so that more settings can be added after it. `end` is
 * the suffix that the new lines need.
 */
const findAnchor = (
  invocation: Invocation,
  findingLine: SourceLine,
): { setting: Setting; end: string } | undefined => {
  const setting = [...invocation.flags.values()].find(
    ({ file, line }) => file === findingLine.file && line === findingLine.line,
  )
  const text = setting ? getLineText(setting) : ''
  if (!setting || invocation.form === 'kubeadm') return undefined
  if (/^ETCD_\w+=("[^"]*"|[^"\\\s]*)$/.test(text)) return { setting, end: '' }
  if (invocation.form === 'unit') {
    return /^--\S+( \S+)? ?\\$/.test(text) ? { setting, end: ' \\' } : undefined
  }

  return (invocation.form === 'pod' ? /^- --\S+$/ : /^[\w-]+: \S+$/).test(text)
    ? { setting, end: '' }
    : undefined
}

/**
 * Builds a correction that sets these flags. Those that cannot be tied to a line are listed under
 * "# Set:" in the syntax of the file.
 */
export const setFlags = (
  invocation: Invocation,
  findingLine: SourceLine,
  values: Readonly<Record<string, string>>,
): string[] => {
  const anchor = findAnchor(invocation, findingLine)
  const changedLines = new Map<string, { setting: Setting; line: string }>()
  const addedLines: string[] = []
  const unanchoredLines: string[] = []

  for (const [name, value] of Object.entries(values)) {
    const setting = invocation.flags.get(name)
    if (setting?.value === value && Object.keys(values).length > 1) continue

    const key = `${setting?.line} ${setting?.file.path}`
    const earlierChange = changedLines.get(key)

    // Several settings can share a line, so build on any earlier change to it.
    const currentSetting =
      setting && earlierChange
        ? { ...setting, file: { path: '', text: earlierChange.line }, line: 1 }
        : setting
    const line = currentSetting && replaceSettingValue(currentSetting, name, value)

    if (setting && line) {
      changedLines.set(key, { setting, line })
    } else if (setting || !anchor) {
      unanchoredLines.push(formatSetting(invocation, name, value))
    } else {
      const target: Invocation =
        'isVariable' in anchor.setting ? { ...invocation, form: 'environment' } : invocation
      addedLines.push(formatSetting(target, name, value) + anchor.end)
    }
  }

  return [
    ...[...changedLines.values()].flatMap(({ setting, line }) =>
      replaceLine(findingLine, setting, line),
    ),
    ...(anchor && addedLines.length > 0
      ? createEdits(toLocated(findingLine)).addAfter(toLocated(anchor.setting), ...addedLines)
      : []),
    ...(unanchoredLines.length > 0 ? ['# Set:', ...unanchoredLines] : []),
  ]
}

/** Builds a correction that removes a boolean flag and keeps the rest of its line. */
export const removeBooleanFlag = (setting: Setting, name: string): string[] => {
  const text = getLineText(setting)
  const edits = createEdits(toLocated(setting))
  const argument = new RegExp(`(?<=\\s)--?${name}(=\\S+)?(?=\\s|$)`).exec(text)?.[0]
  if (/^(ETCD_\w+=\S+|- \S+|[\w-]+: \w+|--\S+ \\)$/.test(text)) {
    return edits.remove(toLocated(setting))
  }

  return argument
    ? edits.removeWords(toLocated(setting), [argument])
    : [`# Remove ${name}, and keep the rest of its line.`]
}
