// Lists each kube-vip, from its manifest or from the command that writes one.

import { memoizeWeakly } from '../../base/memoize.js'
import type { Site, SourceFile } from '../analyzer.js'
import { isPlaceholder, parseGoBoolean, type Setting } from '../formats/setting.js'
import type { YamlValue } from '../formats/yaml.js'
import { kubernetesReader } from '../kubernetes/reader.js'
import { findCommands, findFlagValue, readAddress, wordPattern } from './commands.js'
import { expandShellVariables } from './shell-variables.js'

export interface KubeVip {
  file: SourceFile
  line: number
  environment: ReadonlyMap<string, Setting>
  /** The container. Absent for a command. */
  spec?: YamlValue
  address?: string | undefined
}

const variablesBySwitch = {
  controlplane: 'cp_enable',
  services: 'svc_enable',
  arp: 'vip_arp',
  leaderElection: 'vip_leaderelection',
}

const variablesByFlag = {
  address: 'address',
  vip: 'vip_address',
  port: 'port',
  leaseDuration: 'vip_leaseduration',
  leaseRenewDuration: 'vip_renewdeadline',
  leaseRetry: 'vip_retryperiod',
}

/** The defaults of `kube-vip manifest` rose in v1.1.0. Empty if the version is unknown. */
const findDefaultFlags = (site: Site, file: SourceFile): string => {
  const tag = new RegExp(`/kube-vip:["']?(${wordPattern})`).exec(file.text)?.[1] ?? ''
  const version = expandShellVariables(site, file, tag)
  if (/^v?(0|1\.0)\./.test(version)) return '--leaseDuration 5 --leaseRetry 1'

  const isRecent = /^(v?\d+\.|latest|main)/.test(version)
  return isRecent ? '--leaseDuration 15 --leaseRetry 2' : ''
}

const readCommand = (site: Site, { value, file, line }: Setting): KubeVip => {
  const command = `${expandShellVariables(site, file, value)} ${findDefaultFlags(site, file)}`
  const environment = new Map<string, Setting>()

  for (const [flag, name] of Object.entries(variablesBySwitch)) {
    const isSet = new RegExp(`--${flag}\\b(?!=false)`).test(command)
    environment.set(name, { value: String(isSet), file, line })
  }
  for (const [flag, name] of Object.entries(variablesByFlag)) {
    const flagValue = findFlagValue(command, flag)
    if (flagValue) environment.set(name, { value: flagValue, file, line })
  }

  return { file, line, environment }
}

export const isEnabled = ({ environment }: KubeVip, name: string): boolean =>
  parseGoBoolean(environment.get(name)?.value) === true

export const listAllKubeVips = memoizeWeakly((site: Site): KubeVip[] => {
  const manifests = site.read(kubernetesReader).flatMap(({ config }) => config.kubeVips)
  const commands = findCommands(site, /\bmanifest +(pod|daemonset)\b/)

  return [...manifests, ...commands.map((command) => readCommand(site, command))].map((vip) => {
    const setting = vip.environment.get('address') ?? vip.environment.get('vip_address')
    return { ...vip, address: setting && readAddress(site, setting).host }
  })
})

/** Those for the control plane, also if an unknown variable decides that. */
export const listKubeVips = (site: Site): KubeVip[] =>
  listAllKubeVips(site).filter(
    (vip) =>
      isEnabled(vip, 'cp_enable') || isPlaceholder(vip.environment.get('cp_enable')?.value ?? ''),
  )
