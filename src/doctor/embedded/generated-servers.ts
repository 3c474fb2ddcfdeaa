// A script often writes the configuration of a proxy without its servers, and generates their lines
// in a loop. This puts the two together.

import { type SourceFile, toSourceLine } from '../analyzer.js'
import { getSourceLines } from '../formats/setting.js'

const generatedServerPattern =
  /(?:\becho\b|=)[^#]{0,80}?(?:["\s]|\\[nt])(server [^"\\]{0,200}\$[^"\\]{1,200}:(?:6443|\$)[^"\\]*)/

/** A line that is only a variable or the output of a command. */
const gapPattern = /^\s*(\$\{?\w+\}?|\$\(.*\))\s*$/

/** Leaves the file as it is, unless there is exactly one such line and one place for it. */
export const withGeneratedServers = (file: SourceFile, script: SourceFile): SourceFile => {
  const { origin, text } = file
  const hasBackend = /^[ \t]*(backend|listen|upstream) /m.test(text)
  if (!origin || !hasBackend || /^[ \t]*server [^{]/m.test(text)) return file

  const [server, ...others] = getSourceLines(script).flatMap((line, index) => {
    const code = generatedServerPattern.exec(line.slice(0, 1000))?.[1]
    return code ? { code, line: toSourceLine(script, index + 1) } : []
  })
  const lines = text.trimEnd().split('\n')
  const gaps = lines.flatMap((line, index) => (gapPattern.test(line) ? index : []))
  if (!server || others.length > 0 || gaps.length > 1) return file

  const [position = lines.length] = gaps
  const loop = ['{% for server in servers %}', `  ${server.code}`, '{% endfor %}']
  const sourceLines = lines
    .map((_, index) => toSourceLine(script, index + 1))
    .toSpliced(position, 1, ...loop.map(() => server.line))

  return {
    ...file,
    text: `${lines.toSpliced(position, 1, ...loop).join('\n')}\n`,
    origin: { ...origin, sourceLines, doubt: 'The script can produce another text.' },
  }
}
