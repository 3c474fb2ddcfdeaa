import { posix } from 'node:path'
import type { Reader } from '../analyzer.js'
import { byteOrderMark } from '../byte-order-marks.js'

export interface LocatedValue {
  text: string
  line: number
}

export interface CorosyncMember {
  name: string | undefined
  id: string | undefined
  /** The address or host name of the node's first link. */
  address: string | undefined
  votes: number
}

export interface ParsedCorosyncConfig {
  /** By path, such as `totem.crypto_hash`. A section has an empty text. */
  values: ReadonlyMap<string, LocatedValue>
  members: CorosyncMember[]
  /** The first syntax error. Parsing stops there, so `values` may be incomplete. */
  broken?: LocatedValue
}

const invisibleCharacterMessage = 'The line begins with a byte order mark or a non-breaking space.'

/**
 * Parses corosync.conf as Corosync 3 does: a line opens a section, sets a value or closes a
 * section, and a comment has a line of its own.
 */
export const parseCorosync = (text: string): ParsedCorosyncConfig => {
  const values = new Map<string, LocatedValue>()
  const nodes: Map<string, string>[] = []
  const openSections: LocatedValue[] = []
  const getPath = (name: string): string =>
    [...openSections.slice(0, 3).map((section) => section.text), name].join('.')

  // Returns an error message if the line is invalid.
  const readLine = (content: string, line: number): string | undefined => {
    const brace = content.indexOf('{')
    const colon = content.indexOf(':')
    if (brace >= 0) {
      const name = content.slice(0, brace).replace(/:?\s*$/, '')
      if (!name) return 'The section has no name before its brace.'
      if (brace < content.length - 1) return 'Something follows the opening brace.'

      if (getPath(name) === 'nodelist.node') nodes.push(new Map())
      values.set(getPath(name), { text: '', line })
      openSections.push({ text: name, line })
    } else if (colon >= 0) {
      const name = content.slice(0, colon).trim()
      const value = content.slice(colon + 1).trim()
      if (getPath('') === 'nodelist.node.') nodes.at(-1)?.set(name, value)
      values.set(getPath(name), { text: value, line })
    } else if (content !== '}') {
      return 'The line is not a section, a value or a closing brace.'
    } else if (!openSections.pop()) {
      return 'The brace closes no section.'
    }

    return undefined
  }

  for (const [i, rawLine] of text.split('\n').entries()) {
    if (/^[ \t]*[\uFEFF\u00A0]/.test(rawLine)) {
      return { values, members: [], broken: { text: invisibleCharacterMessage, line: i + 1 } }
    }

    const content = rawLine.trim()
    if (content === '' || content.startsWith('#')) continue

    const mistake = readLine(content, i + 1)
    if (mistake) return { values, members: [], broken: { text: mistake, line: i + 1 } }
  }

  const [unclosed] = openSections
  if (unclosed) {
    return {
      values,
      members: [],
      broken: { text: 'The section is not closed.', line: unclosed.line },
    }
  }

  if (!values.has('totem')) {
    return { values, members: [], broken: { text: 'The file has no totem section.', line: 1 } }
  }

  const members = nodes.map((node) => ({
    name: node.get('name'),
    id: node.get('nodeid'),
    address: node.get('ring0_addr'),
    votes: Number(node.get('quorum_votes') ?? 1),
  }))

  return { values, members }
}

export const corosyncReader: Reader<ParsedCorosyncConfig> = {
  name: 'corosync',
  recognises: ({ path, text }) =>
    posix.basename(path) === 'corosync.conf' || /^[ \t]*totem[ \t]*\{/m.test(text),
  parse: (file, siblings) => {
    if (/\{[{%]|<%|\$\{/.test(file.text.replace(/^[ \t]*#.*/gm, ''))) {
      return void siblings.skip(file, undefined, 'it is a template')
    }

    const config = parseCorosync(file.hasByteOrderMark ? byteOrderMark + file.text : file.text)
    if (config.members.length !== 1 || config.members[0]?.address !== '127.0.0.1') return config

    return void siblings.skip(
      file,
      undefined,
      'its only node is 127.0.0.1, as in the example of the package',
    )
  },
}
