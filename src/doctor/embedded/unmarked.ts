// Finds the configuration of a load balancer in a text that does not mark where it begins and ends,
// such as notes without code blocks, or the value of a shell variable.

import type { EmbeddedPart } from './parts.js'

const haproxyHeaderPattern = /^\s*(global|defaults|(frontend|backend|listen) +[\w.-]+)\s*$/
const haproxyLinePattern =
  /^\s*($|#|\$|\{[{%]|(acl|balance|bind|ca-base|chroot|crt-base|daemon|default[-_]\w+|errorfile|group|(http|tcp|ssl|monitor)-[\w-]+|log|maxconn|mode|no option|option|pidfile|retries|server|stats|timeout|tune\.\S+|use_backend|user)(\s|$))/

const blockHeaderPattern = /^\s*(global_defs|vrrp_\w+ +\S+|virtual_server .*|stream) *\{\s*$/

const findHaproxyEnd = (lines: readonly string[], start: number): number => {
  const belongs = (line: string): boolean =>
    haproxyHeaderPattern.test(line) || haproxyLinePattern.test(line)

  let end = start
  while (end < lines.length && belongs(lines[end] ?? '')) end++
  return end
}

const findBlocksEnd = (lines: readonly string[], start: number): number => {
  let depth = 0
  let end = start

  for (; end < lines.length; end++) {
    const line = lines[end] ?? ''
    if (depth <= 0 && !blockHeaderPattern.test(line) && !/^\s*($|[#!])/.test(line)) break
    depth += line.split('{').length - line.split('}').length
  }

  return end
}

/** `marked` are the configurations that were already found in these lines. */
export const findUnmarkedParts = (
  allLines: readonly string[],
  marked: readonly EmbeddedPart[],
): EmbeddedPart[] => {
  const lines = allLines.map((line) => line.replace(/^\s*\w+=["'](?=[^"']*$)/, ''))
  for (const part of marked) lines.fill('-', part.line - 1, part.line - 1 + part.lines.length)

  const parts: EmbeddedPart[] = []
  for (let index = 0; index < lines.length; index++) {
    const isHaproxy = haproxyHeaderPattern.test(lines[index] ?? '')
    if (!isHaproxy && !blockHeaderPattern.test(lines[index] ?? '')) continue

    const end = isHaproxy ? findHaproxyEnd(lines, index) : findBlocksEnd(lines, index)
    const body = lines
      .slice(index, end)
      .map((line) => line.replace(/^([^"']*)["'][^"']*$/, '$1').replaceAll('\\"', '"'))

    parts.push({
      name: undefined,
      line: index + 1,
      lines: body,
      isExcerpt: true,
      mayBeQuoted: true,
    })
    index = end - 1
  }

  return parts
}
