import { parse } from 'yaml'
import type { Program, ProgramName } from '../../observe/cis/facts.js'
import { type Evaluation, evaluateEach, type Test } from './control.js'

/** Evaluates the value of a flag or field. Undefined if it is not set. */
export type Rule = (value: string | undefined) => boolean

const items = (value = ''): string[] => value.split(',').map((item) => item.trim())

export const isSet: Rule = (value) => Boolean(value)
export const isUnset: Rule = (value) => !value
/** The spellings of Go's strconv.ParseBool. */
export const isTrue: Rule = (value = '') => /^(1|t|true)$/i.test(value)
export const isFalse: Rule = (value = '') => /^(0|f|false)$/i.test(value)

export const not =
  (rule: Rule): Rule =>
  (value) =>
    !rule(value)

export const atLeast =
  (least: number): Rule =>
  (value) =>
    Number(value) >= least

export const has =
  (item: string): Rule =>
  (value) =>
    items(value).includes(item)

export const isLoopback: Rule = (value = '') =>
  /^(127\.[\d.]+|localhost|\[?::1\]?)(:\d+)?$/.test(value)

export const keepsGate =
  (gate: string): Rule =>
  (value) =>
    !items(value).some((item) => item.startsWith(`${gate}=`) && isFalse(item.split('=')[1]))

const strongSuite =
  /^TLS_(ECDHE_(ECDSA|RSA)_WITH_)?(AES_128_GCM_SHA256|AES_256_GCM_SHA384|CHACHA20_POLY1305(_SHA256)?)$/

export const strongCiphers: Rule = (value) => items(value).every((suite) => strongSuite.test(suite))

const flagFields: Record<ProgramName, string> = {
  'kube-apiserver': 'spec.controlPlane.extraArgs.apiServer',
  'kube-controller-manager': 'spec.controlPlane.extraArgs.controllerManager',
  'kube-scheduler': 'spec.controlPlane.extraArgs.scheduler',
  etcd: 'spec.etcd.extraArgs',
  kubelet: 'spec.kubelet.extraArgs',
  'kube-proxy': 'spec.kubeProxy.config',
}

/** A test of each running copy of a program. `name` is the flag that decides it. */
export const program = (
  which: ProgramName,
  name: string,
  evaluate: (running: Program) => Evaluation | undefined,
): Test => ({
  run: ({ programs }) => evaluateEach(programs[which], evaluate),
  absent: `no machine of the cluster runs ${which}`,
  field: `${flagFields[which]}.${name}`,
})

export const showFlag = ({ flags }: Program, name: string): string =>
  name in flags ? `--${name}=${flags[name]}` : `no --${name}`

/** Makes tests for the flags of a program. Each flag must meet the rule. */
export const flagsOf =
  (which: ProgramName) =>
  (rule: Rule, ...names: [string, ...string[]]): Test =>
    program(which, names[0], (running) => [
      names.every((name) => rule(running.flags[name])),
      names.map((name) => showFlag(running, name)).join(', '),
    ])

/**
 * The parsed file that a flag names. Undefined without the flag. Throws if the file could not be
 * read.
 */
export const documentOf = <T>({ flags, files }: Program, flag: string): T | undefined => {
  if (!flags[flag]) return undefined
  const text = files[flag]
  if (text === undefined) throw new Error(`${flags[flag]} could not be read`)
  return parse(text) ?? {}
}

const valueAt = (config: unknown, path: string): string | undefined => {
  const value = path
    .split('.')
    .reduce((parent, name) => (parent as Record<string, unknown> | undefined)?.[name], config)
  return value === undefined || value === null ? undefined : String(value)
}

/**
 * A test of the configuration that each kubelet reports. It leaves out most values that are false
 * or 0.
 */
export const kubelet = (rule: Rule, ...paths: [string, ...string[]]): Test => ({
  run: ({ kubelets }) =>
    evaluateEach(kubelets, (config) => [
      paths.every((path) => rule(valueAt(config, path))),
      paths.map((path) => `${path}: ${valueAt(config, path) ?? 'not set'}`).join(', '),
    ]),
  absent: 'the cluster has no node',
  field: `spec.kubelet.config.${paths[0]}`,
})
