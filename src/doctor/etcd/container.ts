// Extracts etcd's flags and environment from a `docker run` command or a Compose file.

import { posix } from 'node:path'
import type { SourceFile } from '../analyzer.js'
import { type Invocation, parseFlagArguments, splitArguments } from '../formats/command-line.js'
import type { Setting } from '../formats/setting.js'
import type { YamlValue } from '../formats/yaml.js'

interface Container {
  image: Setting
  command: readonly Setting[]
  /** `NAME=VALUE`. */
  variables: readonly Setting[]
  /** `[ADDRESS:]PORT:PORT`, or undefined with host networking. */
  ports: readonly string[] | undefined
}

const isEtcdImage = (arg: string): boolean =>
  /^(?![/-])([\w.:-]+\/)*etcd(-\w+)?(:[^/]+|@sha256:\w+)?$/.test(arg)

/**
 * An image can add settings, so the result is never complete. Listen URLs are kept only if their
 * ports are published unchanged on the host.
 */
const toInvocation = ({ image, command, variables, ports }: Container): Invocation | undefined => {
  const [executable] = command
  const args =
    executable && posix.basename(executable.value) === 'etcd' ? command.slice(1) : command
  if (args[0] && !args[0].value.startsWith('-')) return undefined

  const isPublished = (port: string): boolean =>
    (ports ?? []).some(
      (candidate) =>
        !candidate.startsWith('127.') &&
        `:${candidate}`.replace('/tcp', '').endsWith(`:${port}:${port}`),
    )

  const isRelevant = ([name, { value }]: [string, Setting]): boolean =>
    !ports ||
    !/^(etcd_)?listen.(client|peer)/i.test(name) ||
    [...value.matchAll(/:(\d+)(?=,|$)/g)].every(([, port = '']) => isPublished(port))

  const environment = variables.flatMap((arg): [string, Setting][] => {
    const [, name, value = ''] = /^(\w+)=(.*)$/s.exec(arg.value) ?? []
    return name ? [[name, { ...arg, value }]] : []
  })

  return {
    program: 'etcd',
    file: image.file,
    line: image.line,
    form: 'unit',
    flags: new Map([...parseFlagArguments(args).flags].filter(isRelevant)),
    strays: [],
    environment: new Map(environment.filter(isRelevant)),
    isComplete: false,
  }
}

/** Finds etcd in the arguments of `docker run`, `podman run` or `nerdctl run`. */
export const parseContainerRun = (args: readonly Setting[]): Invocation | undefined => {
  const optionsTakingName = /^(--(name|hostname|net|network|user|volume|label|pod)|-[huvl])$/
  const imageIndex = args.findIndex(
    ({ value }, i) => isEtcdImage(value) && !optionsTakingName.test(args[i - 1]?.value ?? ''),
  )
  const image = args[imageIndex]
  const options = args.slice(0, imageIndex)
  if (!image || !options.some(({ value }) => value === 'run')) return undefined

  const getOptionValues = (...names: string[]): Setting[] =>
    options.flatMap((arg, i) => {
      const name = names.find((candidate) => arg.value.startsWith(`${candidate}=`))
      if (name) return { ...arg, value: arg.value.slice(name.length + 1) }
      return names.includes(arg.value) ? (options[i + 1] ?? []) : []
    })

  if (getOptionValues('--entrypoint').some(({ value }) => posix.basename(value) !== 'etcd')) {
    return undefined
  }

  const usesHostNetwork = getOptionValues('--net', '--network').some(
    ({ value }) => value === 'host',
  )
  const ports = usesHostNetwork
    ? undefined
    : getOptionValues('-p', '--publish').map(({ value }) => value)
  return toInvocation({
    image,
    command: args.slice(imageIndex + 1),
    variables: getOptionValues('-e', '--env'),
    ports,
  })
}

export const isCompose = ({ text }: SourceFile): boolean =>
  /^services *:/m.test(text) && /^[ \t]+image *:.*\betcd\b/m.test(text)

/** The services of a Compose file that run etcd. */
export const findComposeInvocations = (document: YamlValue): Invocation[] =>
  document.get('services').entries.flatMap(([, service]) => {
    const image = service.get('image').setting
    if (!image || !isEtcdImage(image.value)) return []

    const getList = (key: string): Setting[] => {
      const { setting, items } = service.get(key)
      return setting ? splitArguments(setting) : items.flatMap((item) => item.setting ?? [])
    }

    const mappedVariables = service
      .get('environment')
      .entries.flatMap(([name, { setting }]) =>
        setting ? { ...setting, value: `${name}=${setting.value}` } : [],
      )

    const ports =
      service.get('network_mode').text === 'host'
        ? undefined
        : getList('ports').map(({ value }) => value)

    return (
      toInvocation({
        image,
        command: [...getList('entrypoint'), ...getList('command')],
        variables: [...getList('environment'), ...mappedVariables],
        ports,
      }) ?? []
    )
  })
