import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const framePattern = /((?:file:\/\/)?\/.*):(\d+):\d+\)?$/
/** The bundler marks where each module starts. */
const modulePattern = /^\/\/ (\S+\.[cm]?js)$/
const declarationPattern = /^(?:export )?(?:const|var|class|(?:async )?function\*?) (\w+)/

const files = new Map<string, string[]>()
const frames = new Map<string, string | undefined>()

const readLines = (file: string): string[] => {
  try {
    return readFileSync(file.startsWith('file:') ? fileURLToPath(file) : file, 'utf8').split('\n')
  } catch {
    // An update has replaced the file. The trace then shows its name and the line number.
    return []
  }
}

const findLastMatch = (lines: string[], pattern: RegExp): string | undefined =>
  lines.findLast((line) => pattern.test(line))?.match(pattern)?.[1]

const resolveFrame = (frame: string): string | undefined => {
  const [, file, line] = framePattern.exec(frame) ?? []
  if (!file || /[( ]node:/.test(frame)) return undefined

  const lines = files.get(file) ?? readLines(file)
  files.set(file, lines)

  const above = lines.slice(0, Number(line))
  const path = findLastMatch(above, modulePattern) ?? file
  const module = path.replace(/^.*\/(src|dist)\//, '').replace(/\.[jt]s$/, '')
  return `${module}:${findLastMatch(above, declarationPattern) ?? line}`
}

/**
 * Returns the first frame of a stack that does not match `skip`, as the module and its top-level
 * function or class: `etcd/join:joinMember`. Line numbers of the bundle would help no reader.
 */
export const findCaller = (site: Error, skip: RegExp): string | undefined => {
  for (const frame of site.stack?.split('\n').slice(1) ?? []) {
    if (!frames.has(frame)) frames.set(frame, resolveFrame(frame))

    const caller = frames.get(frame)
    if (caller && !skip.test(caller)) return caller
  }

  return undefined
}
