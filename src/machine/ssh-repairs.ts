// Hints for a host that refuses quorate. The usual hints of these problems assume the defaults of
// ssh. These use the machine's own known_hosts file, key and jump hosts, so they work as they are.

import { ProblemError } from '../model/problem.js'
import { problemCodes } from '../model/problem-codes.js'
import { formatShellCommand } from './process.js'
import type { SshLogin } from './ssh-login.js'
import type { SshTarget } from './ssh-target.js'

const toFlags = (options: readonly string[]): string[] =>
  options.flatMap((option) => ['-o', option])

/** The arguments of ssh and ssh-copy-id for an interactive login. */
const listLoginArguments = (
  { knownHostsFile, identityFile, jump }: SshTarget,
  { user, address, port }: SshLogin,
): string[] => {
  const fileFlags = [
    ...(identityFile ? ['-i', identityFile] : []),
    ...toFlags(knownHostsFile ? [`UserKnownHostsFile=${knownHostsFile}`] : []),
  ]

  return [...fileFlags, ...listJumpFlags(jump, fileFlags), '-p', String(port), `${user}@${address}`]
}

/** ProxyJump would not pass the files to the last jump host, as quorate does. */
const listJumpFlags = (jump: string | undefined, fileFlags: readonly string[]): string[] => {
  if (jump === undefined) return []
  if (fileFlags.length === 0) return toFlags([`ProxyJump=${jump}`])

  const hops = jump.split(',')
  const lastHop = hops.pop()
  const hopFlags = hops.length > 0 ? ['-J', hops.join(',')] : []
  const command = formatShellCommand(['ssh', ...fileFlags, ...hopFlags]).replaceAll('%', '%%')

  return toFlags([`ProxyCommand=${command} -W "[%h]:%p" ssh://${lastHop}`])
}

/** ssh names the entry that does not match. It can have a port, or be that of an alias. */
const adviseOnChangedKey = (stderr: string, loginCommand: string): string | undefined => {
  const file = /^Offending \S+ key in (.+):\d+\r?$/m.exec(stderr)?.[1]
  const host = /host key for (\S+) has changed/i.exec(stderr)?.[1]
  if (!file || !host) return undefined

  const removal = formatShellCommand(['ssh-keygen', '-f', file, '-R', host])
  return `if ${host} was reinstalled or got a new key, verify and accept that: ${removal}; ${loginCommand}`
}

const adviseOnRefusedLogin = (stderr: string, loginArguments: readonly string[]): string => {
  const openKeyFile = /^Load key "(.+)": bad permissions/m.exec(stderr)?.[1]
  if (openKeyFile) {
    return `make your key private: ${formatShellCommand(['chmod', '600', openKeyFile])}`
  }
  if (/Too many authentication failures/.test(stderr)) {
    return 'name the right key in spec.machines[].ssh.identityFile'
  }
  if (stderr.trim() === '') {
    return `see why: ${formatShellCommand(['ssh', '-v', ...loginArguments, 'true'])}`
  }

  return `install your public key: ${formatShellCommand(['ssh-copy-id', ...loginArguments])}`
}

const advise = (
  code: string,
  target: SshTarget,
  login: SshLogin,
  stderr: string,
): string | undefined => {
  const loginArguments = listLoginArguments(target, login)
  const loginCommand = formatShellCommand(['ssh', ...loginArguments, 'true'])

  switch (code) {
    case problemCodes['host-key-changed']:
      return adviseOnChangedKey(stderr, loginCommand)
    case problemCodes['host-key-unknown']:
    case problemCodes['host-key-unknown-behind-jump']:
      return `verify and accept it once: ${loginCommand}`
    case problemCodes['ssh-login-refused']:
      return adviseOnRefusedLogin(stderr, loginArguments)
    case problemCodes['ssh-port-closed']:
      return `start sshd on ${login.name}, or correct spec.machines[].ssh.port`
    case problemCodes['ssh-connection-failed']:
      // With a shared connection, ssh discards the errors of its jump host.
      return login.isBehindProxy && stderr.includes('kex_exchange_identification')
        ? `the jump host refuses the login, or does not reach ${login.name}. See which: ${loginCommand}`
        : undefined
    default:
      return undefined
  }
}

/** Adds the hint for this machine to an error of `toSshConnectionError`, if there is one. */
export const withSshRepair = async (
  error: ProblemError,
  target: SshTarget,
  login: SshLogin,
  stderr: string,
): Promise<ProblemError> => {
  const { code } = error.problem
  const hint = target.adviseRepair
    ? await target.adviseRepair(code, target.name)
    : advise(code, target, login, stderr)

  return hint ? new ProblemError({ ...error.problem, diagnosis: { causes: [], hint } }) : error
}
