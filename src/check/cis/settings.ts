// Builds the CIS benchmark tests of component flags and of the kubelet's configuration.

import { parse } from 'yaml'
import type { CisComponentName, ComponentConfig } from '../../observe/cis/facts.js'
import { type ControlEvaluation, type ControlTest, evaluateSources } from './control.js'

/**
 * A predicate on the value of a flag or configuration field, which is undefined if it is not set.
 */
export type Rule = (value: string | undefined) => boolean

const splitList = (value = ''): string[] => value.split(',').map((item) => item.trim())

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
  (minimum: number): Rule =>
  (value) =>
    Number(value) >= minimum

export const includesItem =
  (item: string): Rule =>
  (value) =>
    splitList(value).includes(item)

export const bindsToLoopback: Rule = (value = '') =>
  /^(127\.[\d.]+|localhost|\[?::1\]?)(:\d+)?$/.test(value)

export const keepsFeatureGate =
  (gate: string): Rule =>
  (value) =>
    !splitList(value).some((item) => item.startsWith(`${gate}=`) && isFalse(item.split('=')[1]))

const strongSuite =
  /^TLS_(ECDHE_(ECDSA|RSA)_WITH_)?(AES_128_GCM_SHA256|AES_256_GCM_SHA384|CHACHA20_POLY1305(_SHA256)?)$/

export const hasOnlyStrongCiphers: Rule = (value) =>
  splitList(value).every((suite) => strongSuite.test(suite))

/** The cluster file field that configures each component. */
const flagFields: Record<CisComponentName, string> = {
  'kube-apiserver': 'spec.controlPlane.extraArgs.apiServer',
  'kube-controller-manager': 'spec.controlPlane.extraArgs.controllerManager',
  'kube-scheduler': 'spec.controlPlane.extraArgs.scheduler',
  etcd: 'spec.etcd.extraArgs',
  kubelet: 'spec.kubelet.extraArgs',
  'kube-proxy': 'spec.kubeProxy.config',
}

/** Tests every running instance of a component. `name` is the flag that determines the result. */
export const testComponent = (
  component: CisComponentName,
  name: string,
  evaluate: (instance: ComponentConfig) => ControlEvaluation | undefined,
): ControlTest => ({
  run: ({ components }) => evaluateSources(components[component], evaluate),
  absent: `no machine of the cluster runs ${component}`,
  field: `${flagFields[component]}.${name}`,
})

export const describeFlag = ({ flags }: ComponentConfig, name: string): string =>
  name in flags ? `--${name}=${flags[name]}` : `no --${name}`

/** Returns a function that builds tests of a component's flags. Each flag must satisfy the rule. */
export const createFlagTester =
  (component: CisComponentName) =>
  (rule: Rule, ...names: [string, ...string[]]): ControlTest =>
    testComponent(component, names[0], (instance) => [
      names.every((name) => rule(instance.flags[name])),
      names.map((name) => describeFlag(instance, name)).join(', '),
    ])

/**
 * Parses the YAML file that a flag points to. Returns undefined if the flag is not set, and throws
 * if the file could not be read.
 */
export const parseFlagFile = <T>(
  { flags, files }: ComponentConfig,
  flag: string,
): T | undefined => {
  if (!flags[flag]) return undefined

  const text = files[flag]
  if (text === undefined) throw new Error(`${flags[flag]} could not be read`)

  return parse(text) ?? {}
}

const getValueAtPath = (config: unknown, path: string): string | undefined => {
  const value = path
    .split('.')
    .reduce((parent, name) => (parent as Record<string, unknown> | undefined)?.[name], config)
  return value === undefined || value === null ? undefined : String(value)
}

/**
 * Tests the configuration that each kubelet reports. A kubelet omits most values that are false or
 * 0, so the rule receives undefined for them.
 */
export const testKubeletConfig = (rule: Rule, ...paths: [string, ...string[]]): ControlTest => ({
  run: ({ kubelets }) =>
    evaluateSources(kubelets, (config) => [
      paths.every((path) => rule(getValueAtPath(config, path))),
      paths.map((path) => `${path}: ${getValueAtPath(config, path) ?? 'not set'}`).join(', '),
    ]),
  absent: 'the cluster has no node',
  field: `spec.kubelet.config.${paths[0]}`,
})
