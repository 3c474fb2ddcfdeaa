import { posix } from 'node:path'
import type { Reader } from '../program.js'

export interface Value {
  text: string
  line: number
}

export interface Member {
  name: string | undefined
  id: string | undefined
  /** Of its first link: an address or a host name. */
  address: string | undefined
  votes: number
}

export interface Corosync {
  /** By path, such as `totem.crypto_hash`. A section has an empty text. */
  values: ReadonlyMap<string, Value>
  members: Member[]
  /** The first line that Corosync refuses. The values end there. */
  broken?: Value
}

const invisible = 'The line begins with a byte order mark or a non-breaking space.'

/**
 * As Corosync 3 does: a line opens a section, sets a value or closes a section, and a comment has a
 * line of its own.
 */
export const parseCorosync = (text: string): Corosync => {
  const values = new Map<string, Value>()
  const nodes: Map<string, string>[] = []
  const open: Value[] = []
  const pathOf = (name: string): string =>
    [...open.slice(0, 3).map((one) => one.text), name].join('.')

  const read = (content: string, line: number): string | undefined => {
    const [brace, colon] = [content.indexOf('{'), content.indexOf(':')]
    if (brace >= 0) {
      const name = content.slice(0, brace).replace(/:?\s*$/, '')
      if (!name) return 'The section has no name before its brace.'
      if (brace < content.length - 1) return 'Something follows the opening brace.'

      if (pathOf(name) === 'nodelist.node') nodes.push(new Map())
      values.set(pathOf(name), { text: '', line })
      open.push({ text: name, line })
    } else if (colon >= 0) {
      const [name, value] = [content.slice(0, colon).trim(), content.slice(colon + 1).trim()]
      if (pathOf('') === 'nodelist.node.') nodes.at(-1)?.set(name, value)
      values.set(pathOf(name), { text: value, line })
    } else if (content !== '}') {
      return 'The line is no section, no value and no closing brace.'
    } else if (!open.pop()) {
      return 'The brace closes no section.'
    }

    return undefined
  }

  for (const [i, whole] of text.split('\n').entries()) {
    const content = whole.trim()
    const isComment = content === '' || content.startsWith('#')
    const mistake = /^[ \t]*[\uFEFF\u00A0]/.test(whole)
      ? invisible
      : isComment
        ? undefined
        : read(content, i + 1)
    if (mistake) return { values, members: [], broken: { text: mistake, line: i + 1 } }
  }

  const [unclosed] = open
  if (unclosed) {
    return {
      values,
      members: [],
      broken: { text: 'The section is not closed.', line: unclosed.line },
    }
  }

  if (!values.has('totem')) {
    return { values, members: [], broken: { text: 'The file has no section totem.', line: 1 } }
  }

  const members = nodes.map((node) => ({
    name: node.get('name'),
    id: node.get('nodeid'),
    address: node.get('ring0_addr'),
    votes: Number(node.get('quorum_votes') ?? 1),
  }))

  return { values, members }
}

export const corosyncReader: Reader<Corosync> = {
  name: 'corosync',
  recognises: ({ path, text }) =>
    posix.basename(path) === 'corosync.conf' || /^[ \t\uFEFF]*totem[ \t]*\{/m.test(text),
  parse: (file, siblings) => {
    if (/\{[{%]|<%|\$\{/.test(file.text.replace(/^[ \t]*#.*/gm, ''))) {
      return void siblings.skip(file, undefined, 'it is a template')
    }

    const config = parseCorosync(file.text)
    if (config.members.length !== 1 || config.members[0]?.address !== '127.0.0.1') return config

    return void siblings.skip(
      file,
      undefined,
      'its only node is 127.0.0.1, as in the example of the package',
    )
  },
}
