import { editsOf } from '../correction.js'
import { type Invocation, written } from './command-line.js'
import { linesOf, type Setting } from './setting.js'

type Place = Pick<Setting, 'file' | 'line'>

const located = ({ file, line }: Place) => ({ at: { file: file.path, line } })
const textOf = ({ file, line }: Place): string => linesOf(file)[line - 1]?.trim() ?? ''

/** The name as a flag, a variable or a key, and what stands between it and its value. */
const patternOf = (name: string): string =>
  `((?:^|[\\s"'{[,]|--|ETCD_)${name.replace(/\W/g, '[-_]')}["']?(?:[ \\t]*[=:][ \\t]*|[ \\t]+)["']?)`

/**
 * The line of a setting with another value. Undefined if the value is not written there as it is.
 */
export const lineWith = (setting: Setting, name: string, value: string): string | undefined => {
  const pattern = new RegExp(
    `${patternOf(name)}${setting.value.replace(/[^\w\s]/g, '\\$&')}(?=$|[\\s"'\\\\,}])`,
    'i',
  )

  return pattern.test(textOf(setting))
    ? textOf(setting).replace(pattern, (_, before: string) => before + value)
    : undefined
}

export const replaceLine = (home: Place, where: Place, line: string): string[] =>
  editsOf(located(home)).replace(located(where), line)

/**
 * A setting after whose line another one can be added in the same way: on a line of its own that
 * ends like this.
 */
const anchorOf = (
  start: Invocation,
  home: Place,
): { setting: Setting; end: string } | undefined => {
  const setting = [...start.flags.values()].find(
    ({ file, line }) => file === home.file && line === home.line,
  )
  const text = setting ? textOf(setting) : ''
  if (!setting || start.form === 'kubeadm') return undefined
  if (/^ETCD_\w+=("[^"]*"|[^"\\\s]*)$/.test(text)) return { setting, end: '' }
  if (start.form === 'unit') {
    return /^--\S+( \S+)? ?\\$/.test(text) ? { setting, end: ' \\' } : undefined
  }

  return (start.form === 'pod' ? /^- --\S+$/ : /^[\w-]+: \S+$/).test(text)
    ? { setting, end: '' }
    : undefined
}

/**
 * The lines of a correction that give a program these settings. Where no line can be named, they
 * are in the notation of the file.
 */
export const setFlags = (
  start: Invocation,
  home: Place,
  values: Readonly<Record<string, string>>,
): string[] => {
  const [anchor, changed] = [
    anchorOf(start, home),
    new Map<string, { setting: Setting; line: string }>(),
  ]
  const [added, loose] = [[] as string[], [] as string[]]

  for (const [name, value] of Object.entries(values)) {
    const setting = start.flags.get(name)
    if (setting?.value === value && Object.keys(values).length > 1) continue

    const key = `${setting?.line} ${setting?.file.path}`
    const earlier = changed.get(key)

    // Several settings can share a line.
    const line =
      setting &&
      lineWith(
        earlier ? { ...setting, file: { path: '', text: earlier.line }, line: 1 } : setting,
        name,
        value,
      )

    if (setting && line) {
      changed.set(key, { setting, line })
    } else if (setting || !anchor) {
      loose.push(written(start, name, value))
    } else {
      added.push(
        written(
          'isVariable' in anchor.setting ? { ...start, form: 'environment' } : start,
          name,
          value,
        ) + anchor.end,
      )
    }
  }

  return [
    ...[...changed.values()].flatMap(({ setting, line }) => replaceLine(home, setting, line)),
    ...(anchor && added.length > 0
      ? editsOf(located(home)).addAfter(located(anchor.setting), ...added)
      : []),
    ...(loose.length > 0 ? ['# Set:', ...loose] : []),
  ]
}

/** The lines of a correction that remove a switch, and nothing else of its line. */
export const removeSwitch = (setting: Setting, name: string): string[] => {
  const [text, edits] = [textOf(setting), editsOf(located(setting))]
  const word = new RegExp(`(?<=\\s)--?${name}(=\\S+)?(?=\\s|$)`).exec(text)?.[0]
  if (/^(ETCD_\w+=\S+|- \S+|[\w-]+: \w+|--\S+ \\)$/.test(text)) {
    return edits.remove(located(setting))
  }

  return word
    ? edits.removeWords(located(setting), [word])
    : [`# Remove ${name}, and keep the rest of its line.`]
}
