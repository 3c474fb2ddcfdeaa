// Normalises the ways to configure etcd (systemd unit, environment file, YAML, static pod,
// container) into one `MemberConfig` for doctor's rules.

import type { Reader, Siblings, SourceFile } from '../analyzer.js'
import type { Invocation } from '../formats/command-line.js'
import {
  isEnvironmentFile,
  joinContinuedLines,
  readEnvironmentFile,
  type Variable,
} from '../formats/environment-file.js'
import { listHostNetworkContainers } from '../formats/pod.js'
import {
  isPlaceholder,
  isScriptOrDocument,
  isTemplate,
  type Setting,
  templateReason,
} from '../formats/setting.js'
import { mentionsKind, readYaml, type YamlValue } from '../formats/yaml.js'
import { containerLaunchers, systemdReader } from '../systemd/reader.js'
import { findComposeInvocations, isCompose, parseContainerRun } from './container.js'

/**
 * The configuration of an etcd member. `flags` also holds the settings from environment variables
 * and the configuration file, keyed by flag name.
 */
export interface MemberConfig extends Invocation {
  flags: Map<string, Variable>
  /** Flags that a variable sets too. */
  flagsSetTwice: string[]
  /** If true, initial-cluster lists only the members that existed when this one joined. */
  isManagedByKubeadm: boolean
  syntaxError?: Setting
  /** Settings with typographic quotes or punctuation. `flags` has them in corrected form. */
  typographic: string[]
}

const mainSettings = '(listen-(client|peer)-urls|initial-cluster|advertise-client-urls)'

const variablePattern = new RegExp(
  `^[ \\t]*(export )?ETCD_${mainSettings.replaceAll('-', '_')} *=`,
  'im',
)

const yamlPattern = new RegExp(`^(${mainSettings}|[ \\t{]*"${mainSettings}") *:`, 'm')

const isUnit = (file: SourceFile): boolean =>
  /\betcd\b/.test(file.text) && systemdReader.recognises(file)

const isPod = (file: SourceFile): boolean =>
  /etcd["']?(\s|,|$)/.test(file.text) && mentionsKind(file, 'Pod')

// Require upper-case `ETCD_`, because installers use the lower-case names for their own variables.
const isEtcdEnvironmentFile = (file: SourceFile): boolean =>
  file.text.includes('ETCD_') && variablePattern.test(file.text) && isEnvironmentFile(file)

const isConfig = (file: SourceFile): boolean =>
  yamlPattern.test(file.text) && !/\bapiVersion\b/.test(file.text)

const toMember = (invocation: Invocation): MemberConfig => {
  const flags = new Map(invocation.flags)
  const flagsSetTwice: string[] = []
  for (const [variable, setting] of invocation.environment) {
    if (!variable.startsWith('ETCD_') || setting.value === '') continue

    const name = variable.slice(5).toLowerCase().replaceAll('_', '-')
    if (flags.has(name)) {
      flagsSetTwice.push(name)
    } else {
      flags.set(
        name,
        Object.assign(
          { ...setting, value: joinContinuedLines(setting.value) },
          { isVariable: true },
        ),
      )
    }
  }

  const typographic: string[] = []
  for (const [name, setting] of flags) {
    if (!/[“”‘’＂，：]/.test(setting.value)) continue

    flags.set(name, { ...setting, value: setting.value.replace(/[“”‘’＂]/g, '').normalize('NFKC') })
    typographic.push(name)
  }

  const isComplete = invocation.isComplete && !invocation.file.origin?.hiddenFrom
  return {
    ...invocation,
    isComplete,
    flags,
    flagsSetTwice,
    typographic,
    isManagedByKubeadm:
      invocation.form === 'pod' && invocation.file.text.includes('/etc/kubernetes/pki/etcd'),
  }
}

const createEmptyInvocation = (file: SourceFile, form: MemberConfig['form']): Invocation => ({
  program: 'etcd',
  file,
  line: 1,
  form,
  flags: new Map(),
  strays: [],
  environment: new Map(),
  isComplete: form === 'yaml',
})

const flagPrefixBySection: Record<string, string> = {
  'client-transport-security': '',
  'peer-transport-security': 'peer-',
}

const listSettings = (value: YamlValue, prefix = ''): [string, Setting][] =>
  value.entries.flatMap(([key, { setting }]): [string, Setting][] =>
    setting?.value ? [[prefix + key, setting]] : [],
  )

const runsAsProxy = ({ strays }: Pick<Invocation, 'strays'>): boolean =>
  /^(gateway|grpc-proxy)$/.test(strays[0]?.value ?? '')

const readFromUnit = (file: SourceFile, siblings: Siblings): MemberConfig | undefined => {
  const unit = systemdReader.parse(file, siblings)
  if (unit?.start && containerLaunchers.test(unit.start.program)) {
    const invocation = parseContainerRun(unit.start.words)
    if (invocation) return toMember(invocation)

    siblings.skip(file, unit.start.line, 'the flags of this container are not read')
    return undefined
  }

  if (unit?.start?.program !== 'etcd' || runsAsProxy(unit.start)) return undefined

  for (const part of unit.parts) siblings.merge(part)
  return toMember(unit.start)
}

const readMember = (file: SourceFile, siblings: Siblings): MemberConfig | undefined => {
  if (isUnit(file)) return readFromUnit(file, siblings)
  if (isTemplate(file)) return void siblings.skip(file, undefined, templateReason)
  if (isEtcdEnvironmentFile(file)) {
    return toMember({
      ...createEmptyInvocation(file, 'environment'),
      environment: readEnvironmentFile(file),
    })
  }

  const yaml = readYaml(file, siblings)
  if (yaml && isCompose(file)) {
    const [member, ...others] = yaml.documents.flatMap(findComposeInvocations).map(toMember)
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
      .flatMap((document) => listHostNetworkContainers(file, document))
      .find(({ program }) => program === 'etcd')
    return container && !runsAsProxy(container) ? toMember(container) : undefined
  }

  if (yaml?.error) {
    return {
      ...toMember(createEmptyInvocation(file, 'yaml')),
      isComplete: false,
      syntaxError: yaml.error,
    }
  }

  const document = yaml?.documents[0]
  if (!document) return undefined

  const tlsSettings = Object.entries(flagPrefixBySection).flatMap(([key, prefix]) =>
    listSettings(document.get(key), prefix),
  )
  const hasList = document.entries.some(
    ([key, value]) => new RegExp(`^${mainSettings}$`).test(key) && value.items.length > 0,
  )
  if (hasList) {
    return void siblings.skip(
      file,
      undefined,
      'it has lists where etcd takes text, so it is for another tool',
    )
  }

  return toMember({
    ...createEmptyInvocation(file, 'yaml'),
    flags: new Map([...listSettings(document), ...tlsSettings]),
  })
}

/**
 * Reads an etcd member from its systemd unit and environment files, an environment file alone, its
 * YAML configuration, or its static pod.
 */
export const etcdReader: Reader<MemberConfig> = {
  name: 'etcd',
  recognises: (file) =>
    !isScriptOrDocument(file) &&
    (isUnit(file) ||
      isEtcdEnvironmentFile(file) ||
      isConfig(file) ||
      isPod(file) ||
      isCompose(file)),
  parse: (file, siblings) => {
    const member = readMember(file, siblings)
    if (!member) return undefined

    // With a configuration file, etcd ignores all other settings. That file is read separately.
    const config = member.flags.get('config-file')
    if (config) {
      if (siblings.find(config.value, file).length === 0) {
        siblings.skip(config.file, config.line, `${config.value} is not among the given files`)
      }
      return undefined
    }

    if (/^(on|true|readonly)$/.test(member.flags.get('proxy')?.value ?? '')) {
      return void siblings.skip(file, undefined, 'it is an etcd proxy, not a member')
    }

    for (const [name, { value, file: settingFile, line }] of member.flags) {
      if (/^name$|-urls$|^initial-cluster$/.test(name) && isPlaceholder(value)) {
        siblings.skip(settingFile, line, `${name} has a variable or a placeholder`)
      }
    }

    return member
  },
}
