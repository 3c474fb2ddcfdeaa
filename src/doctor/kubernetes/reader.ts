import { flagsOf, type Invocation, wordsOf } from '../formats/command-line.js'
import { isEnvironmentFile, readEnvironmentFile } from '../formats/environment-file.js'
import { type Container, containersOf } from '../formats/pod.js'
import { isProse, isTemplate, type Setting, templateReason } from '../formats/setting.js'
import { mentionsKind, readYaml, type YamlValue } from '../formats/yaml.js'
import type { Reader, Siblings, Site, SourceFile } from '../program.js'
import { systemdReader } from '../systemd/reader.js'

/** What one file says about the components of Kubernetes. */
export interface KubernetesFile {
  starts: Invocation[]
  kubeVips: Container[]
  /** The documents of kubeadm, the kubelet and the API server, and kubeconfigs. */
  documents: YamlValue[]
  syntaxError?: Setting
}

const component = /^kube(let|-apiserver|-controller-manager|-scheduler|-proxy)$/

const kinds =
  'ClusterConfiguration|InitConfiguration|JoinConfiguration|KubeletConfiguration|AuthenticationConfiguration'

const namesComponent = ({ text }: SourceFile): boolean =>
  /kube(let|-apiserver|-controller-manager|-scheduler|-proxy|-vip)\b|hyperkube/.test(text)

const isUnit = (file: SourceFile): boolean => namesComponent(file) && systemdReader.recognises(file)

const isVariables = (file: SourceFile): boolean =>
  /^KUBE(LET)?_\w+ *= *["']?[\s\\]{0,80}--/m.test(file.text) && isEnvironmentFile(file)

const isKubeconfig = (file: SourceFile): boolean =>
  mentionsKind(file, 'Config') && /\bclusters"? *:/.test(file.text)

const isYaml = (file: SourceFile): boolean =>
  mentionsKind(file, kinds) ||
  isKubeconfig(file) ||
  (namesComponent(file) && file.text.includes('hostNetwork') && mentionsKind(file, 'Pod|DaemonSet'))

const variablePrograms: [RegExp, string][] = [
  [/^KUBE_(API|ETCD)/, 'kube-apiserver'],
  [/^KUBE_CONTROLLER/, 'kube-controller-manager'],
  [/^KUBE_SCHEDULER/, 'kube-scheduler'],
  [/^KUBELET_/, 'kubelet'],
]

const partial = (
  program: string,
  file: SourceFile,
  line: number,
  form: Invocation['form'],
  flags: Invocation['flags'],
): Invocation => ({
  program,
  file,
  line,
  form,
  flags,
  strays: [],
  environment: new Map(),
  isComplete: false,
})

/** An environment file without its unit, such as KUBE_APISERVER_OPTS="--etcd-servers=...". */
const startsInVariables = (file: SourceFile): Invocation[] => {
  const variables = [...readEnvironmentFile(file)]
  return variablePrograms.flatMap(([pattern, program]) => {
    const words = variables.flatMap(([name, variable]) =>
      pattern.test(name) ? wordsOf(variable) : [],
    )
    return words[0]
      ? partial(program, file, words[0].line, 'environment', flagsOf(words).flags)
      : []
  })
}

const sections = {
  apiServer: 'kube-apiserver',
  controllerManager: 'kube-controller-manager',
  scheduler: 'kube-scheduler',
}

/** extraArgs is a mapping up to v1beta3, and a list since v1beta4. */
const startsInKubeadm = (file: SourceFile, document: YamlValue): Invocation[] =>
  Object.entries(sections).map(([key, program]) => {
    const extra = document.get(key, 'extraArgs')
    const pairs = [
      ...extra.entries,
      ...extra.items.map((item) => [item.get('name').text ?? '', item.get('value')] as const),
    ]
    const flags = new Map(
      pairs.flatMap(([name, { setting }]) => (setting ? [[name, setting] as const] : [])),
    )

    return partial(program, file, extra.line, extra.entries.length > 0 ? 'yaml' : 'kubeadm', flags)
  })

const isDesired = (document: YamlValue): boolean =>
  document.get('kind').text === 'Config'
    ? document.get('clusters').items.length > 0
    : /^(kubeadm|kubelet\.config|apiserver(\.config)?)\.k8s\.io\//.test(
        document.get('apiVersion').text ?? '',
      )

/** The unit of the packages, which a drop-in completes. */
export const isBareKubelet = ({ program, form, flags }: Invocation): boolean =>
  program === 'kubelet' && form === 'unit' && flags.size === 0

const read = (file: SourceFile, siblings: Siblings): KubernetesFile | undefined => {
  const nothing = { starts: [], kubeVips: [], documents: [] }
  if (isUnit(file)) {
    const unit = systemdReader.parse(file, siblings)
    if (!unit?.start || !component.test(unit.start.program)) return undefined

    for (const part of unit.parts) siblings.merge(part)
    const isComplete =
      unit.start.isComplete && !isBareKubelet(unit.start) && !file.origin?.hiddenFrom
    return { ...nothing, starts: [{ ...unit.start, isComplete }] }
  }

  if (isTemplate(file)) return void siblings.skip(file, undefined, templateReason)
  if (isVariables(file)) return { ...nothing, starts: startsInVariables(file) }

  const yaml = readYaml(file, siblings)
  if (!yaml) return undefined

  const containers = yaml.documents.flatMap((document) => containersOf(file, document))
  const documents = yaml.documents.filter(isDesired)
  const clusters = documents.filter(
    (document) => document.get('kind').text === 'ClusterConfiguration',
  )

  return {
    starts: [
      ...containers.filter(({ program }) => component.test(program)),
      ...clusters.flatMap((cluster) => startsInKubeadm(file, cluster)),
    ],
    kubeVips: containers.filter(({ program }) => program === 'kube-vip'),
    documents,
    ...(yaml.error && { syntaxError: yaml.error }),
  }
}

export const kubernetesReader: Reader<KubernetesFile> = {
  name: 'kubernetes',
  recognises: (file) => !isProse(file) && (isYaml(file) || isUnit(file) || isVariables(file)),
  parse: (file, siblings) => {
    const found = read(file, siblings)
    return found &&
      (found.syntaxError ||
        found.starts.length + found.kubeVips.length + found.documents.length > 0)
      ? found
      : undefined
  },
}

export const startsOf = (site: Site, ...programs: string[]): Invocation[] =>
  site
    .read(kubernetesReader)
    .flatMap(({ config }) =>
      config.starts.filter(({ program }) => programs.length === 0 || programs.includes(program)),
    )

export const documentsOf = (
  site: Site,
  kind: string,
): { file: SourceFile; document: YamlValue }[] =>
  site
    .read(kubernetesReader)
    .flatMap(({ file, config }) =>
      config.documents
        .filter((document) => document.get('kind').text === kind)
        .map((document) => ({ file, document })),
    )
