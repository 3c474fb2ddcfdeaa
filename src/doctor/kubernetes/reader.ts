// Reads the units, environment files, manifests and configuration files of Kubernetes components
// for doctor's rules. An invocation is a component's binary with its flags.

import type { Reader, Siblings, Site, SourceFile } from '../analyzer.js'
import { type Invocation, parseFlagArguments, splitArguments } from '../formats/command-line.js'
import { isEnvironmentFile, readEnvironmentFile } from '../formats/environment-file.js'
import { type Container, listHostNetworkContainers } from '../formats/pod.js'
import { isScriptOrDocument, isTemplate, type Setting, templateReason } from '../formats/setting.js'
import { mentionsKind, readYaml, type YamlValue } from '../formats/yaml.js'
import { systemdReader } from '../systemd/reader.js'

/** What one file says about the Kubernetes components. */
export interface KubernetesFile {
  /** The components that the file starts or gives flags to. */
  starts: Invocation[]
  kubeVips: Container[]
  /** The documents of kubeadm, the kubelet and the API server, and kubeconfigs. */
  documents: YamlValue[]
  syntaxError?: Setting
}

const componentPattern = /^kube(let|-apiserver|-controller-manager|-scheduler|-proxy)$/

const kinds =
  'ClusterConfiguration|InitConfiguration|JoinConfiguration|KubeletConfiguration|AuthenticationConfiguration'

const mentionsComponent = ({ text }: SourceFile): boolean =>
  /kube(let|-apiserver|-controller-manager|-scheduler|-proxy|-vip)\b|hyperkube/.test(text)

const isUnit = (file: SourceFile): boolean =>
  mentionsComponent(file) && systemdReader.recognises(file)

const isKubeEnvironmentFile = (file: SourceFile): boolean =>
  /^KUBE(LET)?_\w+ *= *["']?[\s\\]{0,80}--/m.test(file.text) && isEnvironmentFile(file)

const isKubeconfig = (file: SourceFile): boolean =>
  mentionsKind(file, 'Config') && /\bclusters"? *:/.test(file.text)

const isYaml = (file: SourceFile): boolean =>
  mentionsKind(file, kinds) ||
  isKubeconfig(file) ||
  (mentionsComponent(file) &&
    file.text.includes('hostNetwork') &&
    mentionsKind(file, 'Pod|DaemonSet'))

const componentsByVariable: [RegExp, string][] = [
  [/^KUBE_(API|ETCD)/, 'kube-apiserver'],
  [/^KUBE_CONTROLLER/, 'kube-controller-manager'],
  [/^KUBE_SCHEDULER/, 'kube-scheduler'],
  [/^KUBELET_/, 'kubelet'],
]

const createPartialInvocation = (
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
const readEnvironmentInvocations = (file: SourceFile): Invocation[] => {
  const variables = [...readEnvironmentFile(file)]
  return componentsByVariable.flatMap(([pattern, program]) => {
    const args = variables.flatMap(([name, variable]) =>
      pattern.test(name) ? splitArguments(variable) : [],
    )
    return args[0]
      ? createPartialInvocation(
          program,
          file,
          args[0].line,
          'environment',
          parseFlagArguments(args).flags,
        )
      : []
  })
}

const componentsBySection = {
  apiServer: 'kube-apiserver',
  controllerManager: 'kube-controller-manager',
  scheduler: 'kube-scheduler',
}

/** extraArgs is a mapping up to v1beta3, and a list since v1beta4. */
const readKubeadmInvocations = (file: SourceFile, document: YamlValue): Invocation[] =>
  Object.entries(componentsBySection).map(([key, program]) => {
    const extraArgs = document.get(key, 'extraArgs')
    const pairs = [
      ...extraArgs.entries,
      ...extraArgs.items.map((item) => [item.get('name').text ?? '', item.get('value')] as const),
    ]
    const flags = new Map(
      pairs.flatMap(([name, { setting }]) => (setting ? [[name, setting] as const] : [])),
    )

    return createPartialInvocation(
      program,
      file,
      extraArgs.line,
      extraArgs.entries.length > 0 ? 'yaml' : 'kubeadm',
      flags,
    )
  })

const isRelevantDocument = (document: YamlValue): boolean =>
  document.get('kind').text === 'Config'
    ? document.get('clusters').items.length > 0
    : /^(kubeadm|kubelet\.config|apiserver(\.config)?)\.k8s\.io\//.test(
        document.get('apiVersion').text ?? '',
      )

/** The packaged kubelet unit, which has no flags until a drop-in adds them. */
export const isBareKubelet = ({ program, form, flags }: Invocation): boolean =>
  program === 'kubelet' && form === 'unit' && flags.size === 0

const read = (file: SourceFile, siblings: Siblings): KubernetesFile | undefined => {
  const emptyFile = { starts: [], kubeVips: [], documents: [] }
  if (isUnit(file)) {
    const unit = systemdReader.parse(file, siblings)
    if (!unit?.start || !componentPattern.test(unit.start.program)) return undefined

    for (const part of unit.parts) siblings.merge(part)
    const isComplete =
      unit.start.isComplete && !isBareKubelet(unit.start) && !file.origin?.hiddenFrom
    return { ...emptyFile, starts: [{ ...unit.start, isComplete }] }
  }

  if (isTemplate(file)) return void siblings.skip(file, undefined, templateReason)
  if (isKubeEnvironmentFile(file)) return { ...emptyFile, starts: readEnvironmentInvocations(file) }

  const yaml = readYaml(file, siblings)
  if (!yaml) return undefined

  const containers = yaml.documents.flatMap((document) => listHostNetworkContainers(file, document))
  const documents = yaml.documents.filter(isRelevantDocument)
  const clusters = documents.filter(
    (document) => document.get('kind').text === 'ClusterConfiguration',
  )

  return {
    starts: [
      ...containers.filter(({ program }) => componentPattern.test(program)),
      ...clusters.flatMap((cluster) => readKubeadmInvocations(file, cluster)),
    ],
    kubeVips: containers.filter(
      ({ program, environment }) => program === 'kube-vip' || environment.has('cp_enable'),
    ),
    documents,
    ...(yaml.error && { syntaxError: yaml.error }),
  }
}

export const kubernetesReader: Reader<KubernetesFile> = {
  name: 'kubernetes',
  recognises: (file) =>
    !isScriptOrDocument(file) && (isYaml(file) || isUnit(file) || isKubeEnvironmentFile(file)),
  parse: (file, siblings) => {
    const config = read(file, siblings)
    if (!config) return undefined

    const hasContent = config.starts.length + config.kubeVips.length + config.documents.length > 0
    return config.syntaxError || hasContent ? config : undefined
  },
}

export const listInvocations = (site: Site, ...components: string[]): Invocation[] =>
  site
    .read(kubernetesReader)
    .flatMap(({ config }) =>
      config.starts.filter(
        ({ program }) => components.length === 0 || components.includes(program),
      ),
    )

export const listDocumentsOfKind = (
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
