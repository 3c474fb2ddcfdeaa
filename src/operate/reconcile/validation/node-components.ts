import type { Mapping } from '../../../base/merge.js'
import { type FieldPath, type Finding, pathText, wrong } from '../../../config/finding.js'
import { settingAt } from '../../../config/owned-fields.js'
import { getTiming } from '../../../config/timing.js'
import { type Cluster, type MachineSpec, nodes } from '../../../model/cluster.js'
import { desiredKubeProxyConfiguration } from '../../../render/kube-proxy.js'
import { kubeletPartOf } from '../../../render/kubelet-parts.js'
import { workerKubeletConfig } from '../../../render/worker-kubelet.js'

import type { RunProgram, Validator } from './validator.js'

/** What a program says about its settings. `unknown` are paths with dots. */
interface Response {
  unknown: string[]
  complaint: string | undefined
}

/**
 * A program, and the mappings of the cluster file that it gets. A later mapping replaces the values
 * of an earlier one.
 */
interface Trial {
  program: string
  places: FieldPath[]
  ask: (cluster: Cluster) => Promise<Response>
}

/**
 * The kubelet has no flag that only validates. With this value, for which it has no flag either, it
 * ends when it has validated all others.
 */
const stop = { nodeLeaseDurationSeconds: -1 }

/** Complaints about `stop`, and about this computer. */
const expected = /^nodeLeaseDurationSeconds|cgroup ?v[12]/i

const failureIn = (output: string): string | undefined => {
  const quoted = /command failed"(?: err=|,"err":)"((?:[^"\\]|\\.)*)"/.exec(output)?.[1]
  const text =
    quoted?.replace(/\\(.)/g, (_, escaped) => (escaped === 'n' ? ' ' : escaped)) ??
    /(?:command failed" err=<\s*|^panic: )(.*)/m.exec(output)?.[1]
  const reason = text?.replace(
    /^.*(error:|failed to decode:|kubelet flags?:|failed validate:) /,
    '',
  )
  const parts = reason
    ?.replace(/, path: &.*$/, '')
    .replace(/^\[(.*)\]$/, '$1')
    .split(/(?:^|, )(?:invalid configuration: |(?=kubelet is configured))/)

  return parts?.filter((part) => part !== '' && !expected.test(part)).join('; ') || undefined
}

const answerOf = async (
  run: RunProgram,
  program: string,
  config: object,
  flags: string[],
): Promise<Response> => {
  const { stdout = '', stderr = '' } =
    (await run(program, [...flags, '--config=config'], {
      files: { config: JSON.stringify(config) },
    })) ?? {}
  const output = stdout + stderr
  const unknown = [...output.matchAll(/unknown field \\"([^"\\]+)\\"/g)].map(
    ([, path]) => path ?? '',
  )

  return { unknown: [...new Set(unknown)], complaint: failureIn(output) }
}

const kubeletTrial = (run: RunProgram, index: number): Trial => ({
  program: 'kubelet',
  places: [['spec'], ['spec', 'machines', index]].flatMap((owner) =>
    ['config', 'extraArgs'].map((name) => [...owner, 'kubelet', name]),
  ),
  ask: (cluster) => {
    const machine = cluster.machines[index] as MachineSpec
    const flags = Object.entries(kubeletPartOf(cluster, machine).flags).map(
      ([name, value]) => `--${name}=${value}`,
    )

    return answerOf(
      run,
      'kubelet',
      { ...workerKubeletConfig(cluster, machine, getTiming(cluster), { lab: false }), ...stop },
      flags,
    )
  },
})

const kubeProxyTrial = (run: RunProgram): Trial => ({
  program: 'kube-proxy',
  places: [['spec', 'kubeProxy', 'config']],
  ask: (cluster) =>
    answerOf(run, 'kube-proxy', desiredKubeProxyConfiguration(cluster), [
      '--write-config-to=written',
    ]),
})

/** These settings have the same place in `Cluster` as below `spec`. */
const mappingAt = (cluster: Cluster, path: FieldPath): Mapping =>
  path
    .slice(1)
    .reduce<Mapping>((parent, key) => (parent[key] ?? {}) as Mapping, cluster as unknown as Mapping)

/**
 * The first setting without which the program says something else. Its complaints do not always
 * name the field.
 */
const causeOf = async (
  cluster: Cluster,
  { places, ask }: Trial,
  complaint: string,
): Promise<FieldPath> => {
  const settings = places
    .toReversed()
    .flatMap((place) => Object.keys(mappingAt(cluster, place)).map((name) => ({ place, name })))
  const rest = structuredClone(cluster)
  for (const { place, name } of settings) {
    delete mappingAt(rest, place)[name]
    if ((await ask(rest)).complaint !== complaint) return [...place, name]
  }

  return ['spec']
}

const findingsOf = async (cluster: Cluster, trial: Trial): Promise<Finding[]> => {
  const { program, places } = trial
  const { unknown, complaint } = await trial.ask(cluster)

  const finding = (path: FieldPath, output: string): Finding => ({
    ...wrong('component-rejects-setting', path, {
      program,
      version: cluster.kubernetesVersion,
      field: pathText(path),
      complaint: output,
    }),
    atKey: true,
  })

  const unknownFields = unknown.flatMap((field) =>
    places.flatMap((place) => {
      const found =
        place.at(-1) === 'config'
          ? settingAt(mappingAt(cluster, place), field.split(/[.[]/))
          : undefined

      return found ? [finding([...place, ...found.path], `unknown field ${field}`)] : []
    }),
  )

  return [
    ...unknownFields,
    ...(complaint ? [finding(await causeOf(cluster, trial, complaint), complaint)] : []),
  ]
}

/** Lets the kubelet and kube-proxy read the user's settings. Neither starts. */
export const validateNodePrograms: Validator = async (cluster, run) => {
  const configured = nodes(cluster).filter((machine) => cluster.kubelet ?? machine.kubelet)
  const different = new Map(
    configured.map((machine) => [
      JSON.stringify(machine.kubelet),
      cluster.machines.indexOf(machine),
    ]),
  )

  const trials = [
    ...[...different.values()].map((index) => kubeletTrial(run, index)),
    ...(cluster.kubeProxy?.config ? [kubeProxyTrial(run)] : []),
  ]
  const findings = new Map<string, Finding>()

  for (const trial of trials) {
    for (const finding of await findingsOf(cluster, trial)) {
      findings.set(JSON.stringify(finding.problem), finding)
    }
  }

  return [...findings.values()]
}
