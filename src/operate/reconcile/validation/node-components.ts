// Validates the user's kubelet and kube-proxy settings before any machine changes. It runs the real
// binaries so that they exit after validation, and maps their errors to cluster file fields.

import type { Mapping } from '../../../base/merge.js'
import { errorAt, type FieldPath, type Finding, formatConfigPath } from '../../../config/finding.js'
import { findSettingAt } from '../../../config/owned-fields.js'
import { getTiming } from '../../../config/timing.js'
import { type Cluster, type MachineSpec, nodes } from '../../../model/cluster.js'
import { desiredKubeProxyConfiguration } from '../../../render/kube-proxy.js'
import { mergeKubeletParts } from '../../../render/kubelet-parts.js'
import { workerKubeletConfig } from '../../../render/worker-kubelet.js'
import type { RunBundleBinary, Validator } from './validator.js'

interface DryRunResult {
  /** Dotted paths of the fields that the component does not know. */
  unknownFields: string[]
  errorMessage: string | undefined
}

/** A node component whose binary can validate the user's settings. */
interface Component {
  binary: string
  /** The sections of the cluster file that configure it. Later ones override earlier ones. */
  sections: FieldPath[]
  dryRun: (cluster: Cluster) => Promise<DryRunResult>
}

/**
 * The kubelet has no validate-only flag. This invalid value, which no flag can override, makes it
 * exit once it has validated all other settings.
 */
const exitAfterValidation = { nodeLeaseDurationSeconds: -1 }

/** Errors caused by `exitAfterValidation`, or by the computer that runs the validation. */
const expectedErrors = /^nodeLeaseDurationSeconds|cgroup ?v[12]/i

/** Finds the fatal error in a component's log: a quoted string, a multi-line value or a panic. */
const findFatalError = (output: string): string | undefined => {
  const quotedError = /command failed"(?: err=|,"err":)"((?:[^"\\]|\\.)*)"/.exec(output)?.[1]
  if (quotedError !== undefined) {
    return quotedError.replace(/\\(.)/g, (_, escaped) => (escaped === 'n' ? ' ' : escaped))
  }

  return /(?:command failed" err=<\s*|^panic: )(.*)/m.exec(output)?.[1]
}

const parseErrorMessage = (output: string): string | undefined => {
  const fatalError = findFatalError(output)
  if (fatalError === undefined) return undefined

  const reasons = fatalError
    .replace(/^.*(error:|failed to decode:|kubelet flags?:|failed validate:) /, '')
    .replace(/, path: &.*$/, '')
    .replace(/^\[(.*)\]$/, '$1')
    .split(/(?:^|, )(?:invalid configuration: |(?=kubelet is configured))/)
    .filter((reason) => reason !== '' && !expectedErrors.test(reason))

  return reasons.length > 0 ? reasons.join('; ') : undefined
}

const runWithConfig = async (
  run: RunBundleBinary,
  binary: string,
  config: object,
  flags: string[],
): Promise<DryRunResult> => {
  const files = { config: JSON.stringify(config) }
  const result = await run(binary, [...flags, '--config=config'], { files })
  const { stdout = '', stderr = '' } = result ?? {}
  const output = stdout + stderr

  const matches = [...output.matchAll(/unknown field \\"([^"\\]+)\\"/g)]
  const unknownFields = [...new Set(matches.map(([, path]) => path ?? ''))]
  return { unknownFields, errorMessage: parseErrorMessage(output) }
}

const describeKubelet = (run: RunBundleBinary, machineIndex: number): Component => ({
  binary: 'kubelet',
  sections: [
    ['spec', 'kubelet', 'config'],
    ['spec', 'kubelet', 'extraArgs'],
    ['spec', 'machines', machineIndex, 'kubelet', 'config'],
    ['spec', 'machines', machineIndex, 'kubelet', 'extraArgs'],
  ],
  dryRun: (cluster) => {
    const machine = cluster.machines[machineIndex] as MachineSpec
    const flags = Object.entries(mergeKubeletParts(cluster, machine).flags).map(
      ([name, value]) => `--${name}=${value}`,
    )

    const config = workerKubeletConfig(cluster, machine, getTiming(cluster), { lab: false })
    return runWithConfig(run, 'kubelet', { ...config, ...exitAfterValidation }, flags)
  },
})

const describeKubeProxy = (run: RunBundleBinary): Component => ({
  binary: 'kube-proxy',
  sections: [['spec', 'kubeProxy', 'config']],
  dryRun: (cluster) => {
    const config = desiredKubeProxyConfiguration(cluster)
    return runWithConfig(run, 'kube-proxy', config, ['--write-config-to=written'])
  },
})

/** These sections have the same path in `Cluster` as under `spec` in the cluster file. */
const getSection = (cluster: Cluster, path: FieldPath): Mapping => {
  let section = cluster as unknown as Mapping
  for (const key of path.slice(1)) section = (section[key] ?? {}) as Mapping
  return section
}

/**
 * Error messages do not always name the field, so this removes one setting after another until the
 * message changes.
 */
const findRejectedField = async (
  cluster: Cluster,
  { sections, dryRun }: Component,
  errorMessage: string,
): Promise<FieldPath> => {
  const reducedCluster = structuredClone(cluster)

  for (const section of sections.toReversed()) {
    for (const name of Object.keys(getSection(cluster, section))) {
      delete getSection(reducedCluster, section)[name]
      const result = await dryRun(reducedCluster)
      if (result.errorMessage !== errorMessage) return [...section, name]
    }
  }

  return ['spec']
}

const validateComponent = async (cluster: Cluster, component: Component): Promise<Finding[]> => {
  const { unknownFields, errorMessage } = await component.dryRun(cluster)

  const toFinding = (path: FieldPath, message: string): Finding => ({
    ...errorAt('component-rejects-setting', path, {
      program: component.binary,
      version: cluster.kubernetesVersion,
      field: formatConfigPath(path),
      complaint: message,
    }),
    atKey: true,
  })

  const findings: Finding[] = []
  const configSections = component.sections.filter((section) => section.at(-1) === 'config')
  for (const field of unknownFields) {
    for (const section of configSections) {
      const setting = findSettingAt(getSection(cluster, section), field.split(/[.[]/))
      if (setting) findings.push(toFinding([...section, ...setting.path], `unknown field ${field}`))
    }
  }

  if (errorMessage) {
    const path = await findRejectedField(cluster, component, errorMessage)
    findings.push(toFinding(path, errorMessage))
  }

  return findings
}

/** Returns the settings that the kubelet or kube-proxy rejects. */
export const validateNodeComponents: Validator = async (cluster, run) => {
  // Nodes with the same kubelet settings need only one run.
  const configuredNodes = nodes(cluster).filter((machine) => cluster.kubelet ?? machine.kubelet)
  const indexBySettings = new Map<string, number>()
  for (const machine of configuredNodes) {
    indexBySettings.set(JSON.stringify(machine.kubelet), cluster.machines.indexOf(machine))
  }

  const components = [...indexBySettings.values()].map((index) => describeKubelet(run, index))
  if (cluster.kubeProxy?.config) components.push(describeKubeProxy(run))

  const findings = new Map<string, Finding>()
  for (const component of components) {
    for (const finding of await validateComponent(cluster, component)) {
      findings.set(JSON.stringify(finding.problem), finding)
    }
  }

  return [...findings.values()]
}
