import { posix } from 'node:path'
import { flagsOf, type Invocation, wordsOf } from '../formats/command-line.js'
import type { Setting } from '../formats/setting.js'
import type { YamlValue } from '../formats/yaml.js'
import type { SourceFile } from '../program.js'

interface Container {
  image: Setting
  command: readonly Setting[]
  /** `NAME=VALUE`. */
  variables: readonly Setting[]
  /** `[ADDRESS:]PORT:PORT`, or undefined on the network of the host. */
  ports: readonly string[] | undefined
}

const isEtcdImage = (word: string): boolean =>
  /^(?![/-])([\w.:-]+\/)*etcd(-\w+)?(:[^/]+|@sha256:\w+)?$/.test(word)

/**
 * An image can add settings, so none is known to be absent. Where etcd listens counts only if the
 * host has the same port.
 */
const startOf = ({ image, command, variables, ports }: Container): Invocation | undefined => {
  const [first] = command
  const words = first && posix.basename(first.value) === 'etcd' ? command.slice(1) : command
  if (words[0] && !words[0].value.startsWith('-')) return undefined

  const isPublished = (port: string): boolean =>
    (ports ?? []).some(
      (candidate) =>
        !candidate.startsWith('127.') &&
        `:${candidate}`.replace('/tcp', '').endsWith(`:${port}:${port}`),
    )

  const counts = ([name, { value }]: [string, Setting]): boolean =>
    !ports ||
    !/^(etcd_)?listen.(client|peer)/i.test(name) ||
    [...value.matchAll(/:(\d+)(?=,|$)/g)].every(([, port = '']) => isPublished(port))

  const environment = variables.flatMap((word): [string, Setting][] => {
    const [, name, value = ''] = /^(\w+)=(.*)$/s.exec(word.value) ?? []
    return name ? [[name, { ...word, value }]] : []
  })

  return {
    program: 'etcd',
    file: image.file,
    line: image.line,
    form: 'unit',
    flags: new Map([...flagsOf(words).flags].filter(counts)),
    strays: [],
    environment: new Map(environment.filter(counts)),
    isComplete: false,
  }
}

/** etcd in the words of `docker run`, `podman run` or `nerdctl run`. */
export const startInRun = (words: readonly Setting[]): Invocation | undefined => {
  const takesName = /^(--(name|hostname|net|network|user|volume|label|pod)|-[huvl])$/
  const at = words.findIndex(
    ({ value }, i) => isEtcdImage(value) && !takesName.test(words[i - 1]?.value ?? ''),
  )
  const [image, options] = [words[at], words.slice(0, at)]
  if (!image || !options.some(({ value }) => value === 'run')) return undefined

  const valuesOf = (...names: string[]): Setting[] =>
    options.flatMap((word, i) => {
      const name = names.find((candidate) => word.value.startsWith(`${candidate}=`))
      if (name) return { ...word, value: word.value.slice(name.length + 1) }
      return names.includes(word.value) ? (options[i + 1] ?? []) : []
    })

  if (valuesOf('--entrypoint').some(({ value }) => posix.basename(value) !== 'etcd')) {
    return undefined
  }

  const isOnHost = valuesOf('--net', '--network').some(({ value }) => value === 'host')
  const ports = isOnHost ? undefined : valuesOf('-p', '--publish').map(({ value }) => value)
  return startOf({ image, command: words.slice(at + 1), variables: valuesOf('-e', '--env'), ports })
}

export const isCompose = ({ text }: SourceFile): boolean =>
  /^services *:/m.test(text) && /^[ \t]+image *:.*\betcd\b/m.test(text)

/** The services of a Compose file that run etcd. */
export const startsInCompose = (document: YamlValue): Invocation[] =>
  document.get('services').entries.flatMap(([, service]) => {
    const image = service.get('image').setting
    if (!image || !isEtcdImage(image.value)) return []

    const listOf = (key: string): Setting[] => {
      const { setting, items } = service.get(key)
      return setting ? wordsOf(setting) : items.flatMap((item) => item.setting ?? [])
    }

    const named = service
      .get('environment')
      .entries.flatMap(([name, { setting }]) =>
        setting ? { ...setting, value: `${name}=${setting.value}` } : [],
      )

    const ports =
      service.get('network_mode').text === 'host'
        ? undefined
        : listOf('ports').map(({ value }) => value)

    return (
      startOf({
        image,
        command: [...listOf('entrypoint'), ...listOf('command')],
        variables: [...listOf('environment'), ...named],
        ports,
      }) ?? []
    )
  })
