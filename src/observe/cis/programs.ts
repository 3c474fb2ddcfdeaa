import { posix } from 'node:path'
import { parse } from 'yaml'
import { guestScript } from '../../machine/guest-script.js'
import type { Machine, RunOptions } from '../../machine/machine.js'
import type { Program, ProgramName } from './facts.js'

/** A repeated flag of these adds to the list. Any other replaces the earlier value. */
const lists = [
  'authorization-mode',
  'disable-admission-plugins',
  'enable-admission-plugins',
  'feature-gates',
  'tls-cipher-suites',
]

/** The flags of a command line. A flag without a value is `true`. */
export const flagsOf = (argv: readonly string[]): Record<string, string> => {
  const flags: Record<string, string> = {}
  for (const [i, word] of argv.entries()) {
    const [, spelt, attached] = /^--?([\w-]+)(?:=(.*))?$/s.exec(word) ?? []
    if (spelt === undefined) continue

    const name = spelt.replaceAll('_', '-')
    const next = argv[i + 1]
    const value = attached ?? (next === undefined || next.startsWith('-') ? 'true' : next)
    flags[name] = lists.includes(name) && flags[name] ? `${flags[name]},${value}` : value
  }

  return flags
}

/** With a configuration file, etcd ignores its flags. */
const etcdFlagsOf = (text: string): Record<string, string> => {
  const {
    'client-transport-security': client,
    'peer-transport-security': peer,
    ...others
  } = parse(text)

  const peers = Object.entries(peer ?? {}).map(([name, value]) => [`peer-${name}`, value])
  return Object.fromEntries(
    [...Object.entries({ ...others, ...client }), ...peers].map(([name, value]) => [
      name,
      String(value),
    ]),
  )
}

/** The file with the keys of Secrets is not among them: it stays on its machine. */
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
 * The programs of Kubernetes that run on a machine, with the files as each of them sees them.
 * Throws the errors of the machine.
 */
export const programsOn = async (
  machine: Pick<Machine, 'sh' | 'exec'>,
  options: RunOptions,
): Promise<Partial<Record<ProgramName, Program>>> => {
  const { stdout } = await machine.sh(guestScript('observe/programs.sh'), options)
  const programs: Record<string, Program> = {}
  for (const [, pid, encoded = ''] of stdout.matchAll(/^(\d+) (\S+)$/gm)) {
    const [command = '', ...argv] = Buffer.from(encoded, 'base64')
      .toString()
      .replace(/\0$/, '')
      .split('\0')
    const name = posix.basename(command)
    let flags = flagsOf(argv)
    if (programs[name] || flags.version) continue

    const read = async (path: string | undefined): Promise<string | undefined> => {
      const result = path
        ? await machine.exec(['cat', `/proc/${pid}/root/${path}`], {
            ...options,
            allowFailure: true,
          })
        : undefined

      return result?.exit === 0 ? result.stdout : undefined
    }

    if (name === 'etcd' && flags['config-file']) {
      const text = await read(flags['config-file'])
      if (text === undefined) throw new Error(`${flags['config-file']} of etcd cannot be read`)
      flags = etcdFlagsOf(text)
    }

    const texts = await Promise.all(
      (filesToRead[name] ?? []).map(async (flag) => [flag, await read(flags[flag])]),
    )
    programs[name] = {
      flags,
      files: Object.fromEntries(texts.filter(([, text]) => text !== undefined)),
    }
  }

  return programs
}
