import type { Invocation } from '../formats/command-line.js'
import {
  isEnvironmentFile,
  joined,
  readEnvironmentFile,
  type Variable,
} from '../formats/environment-file.js'
import { containersOf } from '../formats/pod.js'
import {
  isPlaceholder,
  isProse,
  isTemplate,
  type Setting,
  templateReason,
} from '../formats/setting.js'
import { mentionsKind, readYaml, type YamlValue } from '../formats/yaml.js'
import type { Reader, Siblings, SourceFile } from '../program.js'
import { containerPrograms, systemdReader } from '../systemd/reader.js'
import { isCompose, startInRun, startsInCompose } from './container.js'

/**
 * `flags` also has the settings from variables and from a configuration file, by the names of the
 * flags.
 */
export interface Member extends Invocation {
  flags: Map<string, Variable>
  /** Flags that a variable sets too. */
  doubled: string[]
  /** kubeadm lists only the members that existed when this one joined. */
  isOfKubeadm: boolean
  syntaxError?: Setting
  /** Settings with typographic quotes or punctuation. `flags` has them as they are meant. */
  typographic: string[]
}

const mainSettings = '(listen-(client|peer)-urls|initial-cluster|advertise-client-urls)'

const variablePattern = new RegExp(
  `^[ \\t\\uFEFF]*(export )?ETCD_${mainSettings.replaceAll('-', '_')} *=`,
  'im',
)

const yamlPattern = new RegExp(`^(\\uFEFF?${mainSettings}|[ \\t{]*"${mainSettings}") *:`, 'm')

const isUnit = (file: SourceFile): boolean =>
  /\betcd\b/.test(file.text) && systemdReader.recognises(file)

const isPod = (file: SourceFile): boolean =>
  /etcd["']?(\s|,|$)/.test(file.text) && mentionsKind(file, 'Pod')

// Installers use the same names in lower case for their own variables.
const isVariables = (file: SourceFile): boolean =>
  file.text.includes('ETCD_') && variablePattern.test(file.text) && isEnvironmentFile(file)

const isConfig = (file: SourceFile): boolean =>
  yamlPattern.test(file.text) && !/\bapiVersion\b/.test(file.text)

const memberOf = (start: Invocation): Member => {
  const flags = new Map(start.flags)
  const doubled: string[] = []
  for (const [variable, setting] of start.environment) {
    if (!variable.startsWith('ETCD_') || setting.value === '') continue

    const name = variable.slice(5).toLowerCase().replaceAll('_', '-')
    if (flags.has(name)) {
      doubled.push(name)
    } else {
      flags.set(
        name,
        Object.assign({ ...setting, value: joined(setting.value) }, { isVariable: true }),
      )
    }
  }

  const typographic = [...flags].flatMap(([name, setting]) => {
    if (!/[“”‘’＂，：]/.test(setting.value)) return []
    flags.set(name, { ...setting, value: setting.value.replace(/[“”‘’＂]/g, '').normalize('NFKC') })
    return name
  })

  const isComplete = start.isComplete && !start.file.origin?.hiddenFrom
  return {
    ...start,
    isComplete,
    flags,
    doubled,
    typographic,
    isOfKubeadm: start.form === 'pod' && start.file.text.includes('/etc/kubernetes/pki/etcd'),
  }
}

const bare = (file: SourceFile, form: Member['form']): Invocation => ({
  program: 'etcd',
  file,
  line: 1,
  form,
  flags: new Map(),
  strays: [],
  environment: new Map(),
  isComplete: form === 'yaml',
})

const sections: Record<string, string> = {
  'client-transport-security': '',
  'peer-transport-security': 'peer-',
}

const settingsOf = (value: YamlValue, prefix = ''): [string, Setting][] =>
  value.entries.flatMap(([key, { setting }]): [string, Setting][] =>
    setting?.value ? [[prefix + key, setting]] : [],
  )

const read = (file: SourceFile, siblings: Siblings): Member | undefined => {
  if (isUnit(file)) {
    const unit = systemdReader.parse(file, siblings)
    if (unit?.start && containerPrograms.test(unit.start.program)) {
      const start = startInRun(unit.start.words)
      return start
        ? memberOf(start)
        : void siblings.skip(file, unit.start.line, 'the flags of this container are not read')
    }

    if (
      unit?.start?.program !== 'etcd' ||
      /^(gateway|grpc-proxy)$/.test(unit.start.strays[0]?.value ?? '')
    ) {
      return undefined
    }

    for (const part of unit.parts) siblings.merge(part)
    return memberOf(unit.start)
  }

  if (isTemplate(file)) return void siblings.skip(file, undefined, templateReason)
  if (isVariables(file)) {
    return memberOf({ ...bare(file, 'environment'), environment: readEnvironmentFile(file) })
  }

  const yaml = readYaml(file, siblings)
  if (yaml && isCompose(file)) {
    const [member, ...others] = yaml.documents.flatMap(startsInCompose).map(memberOf)
    if (others.length === 0 && member?.flags.get('initial-cluster')?.value.includes(',')) {
      return member
    }

    return void siblings.skip(
      file,
      undefined,
      'doctor examines a Compose file only if it runs one member of a cluster of several machines',
    )
  }

  if (!isConfig(file)) {
    const container = yaml?.documents
      .flatMap((document) => containersOf(file, document))
      .find(({ program }) => program === 'etcd')
    return container && !/^(gateway|grpc-proxy)$/.test(container.strays[0]?.value ?? '')
      ? memberOf(container)
      : undefined
  }

  if (yaml?.error) {
    return { ...memberOf(bare(file, 'yaml')), isComplete: false, syntaxError: yaml.error }
  }

  const document = yaml?.documents[0]
  if (!document) return undefined

  const nested = Object.entries(sections).flatMap(([key, prefix]) =>
    settingsOf(document.get(key), prefix),
  )
  const hasList = document.entries.some(
    ([key, value]) => new RegExp(`^${mainSettings}$`).test(key) && value.items.length > 0,
  )
  if (hasList) {
    return void siblings.skip(
      file,
      undefined,
      'it has lists where etcd takes text, so it is for another program',
    )
  }

  return memberOf({ ...bare(file, 'yaml'), flags: new Map([...settingsOf(document), ...nested]) })
}

/**
 * One member: from its unit with the environment files, from an environment file alone, from its
 * YAML file, or from its static pod.
 */
export const etcdReader: Reader<Member> = {
  name: 'etcd',
  recognises: (file) =>
    !isProse(file) &&
    (isUnit(file) || isVariables(file) || isConfig(file) || isPod(file) || isCompose(file)),
  parse: (file, siblings) => {
    const member = read(file, siblings)
    if (!member) return undefined

    // With a configuration file, etcd ignores all other settings. The file is examined by itself.
    const config = member.flags.get('config-file')
    if (config) {
      if (siblings.find(config.value, file).length === 0) {
        siblings.skip(config.file, config.line, `${config.value} is not among the given files`)
      }
      return undefined
    }

    if (/^(on|true|readonly)$/.test(member.flags.get('proxy')?.value ?? '')) {
      return void siblings.skip(file, undefined, 'it is a proxy of etcd, not a member')
    }

    for (const [name, { value, file: where, line }] of member.flags) {
      if (/^name$|-urls$|^initial-cluster$/.test(name) && isPlaceholder(value)) {
        siblings.skip(where, line, `${name} has a variable or a placeholder`)
      }
    }

    return member
  },
}
