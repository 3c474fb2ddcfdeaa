// Reads the effective configuration of running Kubernetes components, for the CIS benchmark.

import { posix } from 'node:path'
import { parse } from 'yaml'
import { guestScript } from '../../machine/guest-script.js'
import type { Machine, RunOptions } from '../../machine/machine.js'
import type { CisComponentName, ComponentConfig } from './facts.js'

/** Repeating one of these flags appends to its list. For any other flag, the last value wins. */
const listFlags = [
  'authorization-mode',
  'disable-admission-plugins',
  'enable-admission-plugins',
  'feature-gates',
  'tls-cipher-suites',
]

/** The flags of a command line. A flag without a value is `true`. */
export const parseComponentFlags = (argv: readonly string[]): Record<string, string> => {
  const flags: Record<string, string> = {}
  for (const [i, argument] of argv.entries()) {
    const [, rawName, inlineValue] = /^--?([\w-]+)(?:=(.*))?$/s.exec(argument) ?? []
    if (rawName === undefined) continue

    const name = rawName.replaceAll('_', '-')
    const next = argv[i + 1]
    const isBareFlag = next === undefined || next.startsWith('-')
    const value = inlineValue ?? (isBareFlag ? 'true' : next)
    flags[name] = listFlags.includes(name) && flags[name] ? `${flags[name]},${value}` : value
  }

  return flags
}

/**
 * With a configuration file, etcd ignores its flags, so convert the file to the equivalent flags.
 */
const parseEtcdConfigAsFlags = (text: string): Record<string, string> => {
  const {
    'client-transport-security': client,
    'peer-transport-security': peer,
    ...topLevel
  } = parse(text)

  const peerSettings = Object.entries(peer ?? {}).map(([name, value]) => [`peer-${name}`, value])
  const settings = [...Object.entries({ ...topLevel, ...client }), ...peerSettings]
  return Object.fromEntries(settings.map(([name, value]) => [name, String(value)]))
}

/**
 * The flags whose files are read. The encryption configuration is left out, so that its keys stay
 * on the machine.
 */
const filesToRead: Partial<Record<string, readonly string[]>> = {
  'kube-apiserver': [
    'authentication-config',
    'authorization-config',
    'admission-control-config-file',
  ],
  'kube-proxy': ['config'],
  etcd: ['trusted-ca-file'],
}

/**
 * Reads the flags and files of the Kubernetes components that run on a machine. Files are read
 * through /proc, as each process sees them. Throws the machine's errors.
 */
export const readComponentConfigs = async (
  machine: Pick<Machine, 'sh' | 'exec'>,
  options: RunOptions,
): Promise<Partial<Record<CisComponentName, ComponentConfig>>> => {
  const { stdout } = await machine.sh(guestScript('observe/processes.sh'), options)
  const components: Record<string, ComponentConfig> = {}

  for (const [, pid, encodedArgv = ''] of stdout.matchAll(/^(\d+) (\S+)$/gm)) {
    const [command = '', ...argv] = Buffer.from(encodedArgv, 'base64')
      .toString()
      .replace(/\0$/, '')
      .split('\0')
    const name = posix.basename(command)
    let flags = parseComponentFlags(argv)
    if (components[name] || flags.version) continue

    const readFile = async (path: string | undefined): Promise<string | undefined> => {
      if (!path) return undefined

      const result = await machine.exec(['cat', `/proc/${pid}/root/${path}`], {
        ...options,
        allowFailure: true,
      })
      return result.exit === 0 ? result.stdout : undefined
    }

    if (name === 'etcd' && flags['config-file']) {
      const text = await readFile(flags['config-file'])
      if (text === undefined) throw new Error(`${flags['config-file']} of etcd cannot be read`)
      flags = parseEtcdConfigAsFlags(text)
    }

    const fileContents = await Promise.all(
      (filesToRead[name] ?? []).map(async (flag) => [flag, await readFile(flags[flag])]),
    )
    components[name] = {
      flags,
      files: Object.fromEntries(fileContents.filter(([, text]) => text !== undefined)),
    }
  }

  return components
}
