import type { Discovery } from '../../model/survey.js'
import { etcdReader } from '../etcd/reader.js'
import { isProse, isTemplate, linesOf } from '../formats/setting.js'
import { kubernetesReader } from '../kubernetes/reader.js'
import { BeyondLimit, limits } from '../limits.js'
import type { SourceFile } from '../program.js'
import { programs } from '../programs.js'
import { beyondLimits, nameOf } from '../site.js'
import { systemdReader } from '../systemd/reader.js'
import { filledIn } from './jinja.js'
import { type Part, partsIn } from './parts.js'

/**
 * The path of a part is `OUTER/<LINE>/NAME`. This leaves only the outer file of each such path in a
 * text.
 */
export const withOuterPaths = (text: string): string =>
  text.replace(/\/<\d+>\/[\w./-]{0,400}\w/g, '')

/** The readers of haproxy, nginx and keepalived understand templates themselves. */
const needsValues = (file: SourceFile): boolean =>
  [etcdReader, kubernetesReader, systemdReader].some((reader) => reader.recognises(file))

const isKnown = (file: SourceFile): boolean => programs.some((program) => program.recognises(file))

const withValues = (file: SourceFile): SourceFile => {
  if (!isTemplate(file) || isProse(file)) return file

  const { text, ...branches } = filledIn(file.text)
  const origin = {
    path: file.path,
    text: file.text,
    line: 1,
    ...file.origin,
    ...branches,
    doubt: 'The template can produce another text.',
  }

  const filled = { ...file, text, origin }
  return needsValues(filled) && !isTemplate(filled) ? filled : file
}

const nameFor = ({ name, lines }: Part): string => {
  const written = name?.replace(/[^\w./-]+/g, '').replace(/^[./]+|\.\.+|[./-]+$/g, '')
  return (
    written || (lines.some((line) => /^(apiVersion|services):/.test(line)) ? 'part.yaml' : 'part')
  )
}

/**
 * The configurations within a file, and the other files that it writes, which they may use. Throws
 * BeyondLimit.
 */
const embeddedIn = (outer: SourceFile): SourceFile[] => {
  const all = partsIn(outer.path, linesOf(outer)).map((part) => {
    const file = {
      path: `${outer.path}/<${part.line}>/${nameFor(part)}`,
      text: `${part.lines.join('\n')}\n`,
    }

    return { part, file, isConfiguration: isKnown(withValues(file)) }
  })

  const desired = all.filter(
    ({ part, isConfiguration }) => isConfiguration || part.name?.endsWith('.sh'),
  )
  if (!desired.some(({ isConfiguration }) => isConfiguration)) return []
  if (desired.length > limits.embedded) {
    throw new BeyondLimit(`it contains more than ${limits.embedded} files`)
  }

  return desired.map(({ part: { line, isExcerpt }, file: { path, text }, isConfiguration }) => ({
    path,
    text: isConfiguration ? '\n'.repeat(line - 1) + text : text,
    isFound: true,
    origin: {
      path: outer.path,
      text: outer.text,
      line,
      doubt: isExcerpt ? 'The block can be an excerpt.' : undefined,
    },
  }))
}

/**
 * Replaces scripts, manifests and pages by the configurations in them, and fills templates in. The
 * files of live hosts stay as they are.
 */
export const unpacked = (discovery: Discovery): Discovery => {
  const unexamined = [...discovery.unexamined]
  let room: number = limits.totalBytes

  const filesOf = (file: SourceFile, host: string): SourceFile[] => {
    if (beyondLimits(file)) return [file]

    try {
      const parts = embeddedIn(file)
      room -= parts.reduce((sum, { text }) => sum + text.length, 0)
      if (parts.length > 0 && room < 0) {
        throw new BeyondLimit(
          `the embedded files are larger than ${limits.totalBytes / 2 ** 20} MiB in all`,
        )
      }

      return [
        ...(parts.length === 0 || (/\.ya?ml$/.test(file.path) && needsValues(file)) ? [file] : []),
        ...parts,
      ].map(withValues)
    } catch (error) {
      if (!(error instanceof BeyondLimit)) throw error

      unexamined.push({
        what: nameOf({ host: host || undefined, path: file.path }),
        reason: error.message,
      })

      return []
    }
  }

  const hosts = discovery.hosts.map((host) =>
    host.live ? host : { ...host, files: host.files.flatMap((file) => filesOf(file, host.name)) },
  )
  return { ...discovery, hosts, unexamined }
}
