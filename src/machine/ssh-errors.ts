import { ProblemError, problemError } from '../model/problem.js'
import { type ProblemName, problemCodes } from '../model/problem-codes.js'
import { lastLine } from './process.js'
import type { SshLogin } from './ssh-login.js'

/**
 * OpenSSH's exit status for a failed connection. A command's own status 255 is marked
 * (remote-command.ts).
 */
export const sshFailed = 255

/**
 * Converts an error message of ssh to a problem. `command` is the command that was running.
 * `started` is false if it certainly did not start.
 */
export const connectionError = (
  t: SshLogin,
  stderr: string,
  command: string,
  started = true,
): ProblemError => {
  // A lab has a network namespace only while it runs.
  const said = /^nsenter: cannot open/m.test(stderr)
    ? 'its lab is not running'
    : lastLine(stderr) || 'ssh printed no error'
  const data = { address: t.address, user: t.user, port: t.port, said }
  const where = { machine: t.name }
  const unknown = /No \S+ host key is known for (\S+)/.exec(stderr)?.[1]
  if (unknown && t.jump) {
    return problemError('host-key-unknown-behind-jump', { ...data, unknown, jump: t.jump }, where)
  }
  if (unknown) return problemError('host-key-unknown', data, where)
  if (/Host key verification failed|REMOTE HOST IDENTIFICATION/.test(stderr)) {
    return problemError('host-key-changed', data, where)
  }
  // An agent with many keys can exceed MaxAuthTries. ssh prints nothing if the host ends the login,
  // for example without a common algorithm.
  if (
    /Permission denied|Too many authentication failures/.test(stderr) ||
    (!started && stderr.trim() === '')
  ) {
    return problemError('ssh-login-refused', data, where)
  }

  if (/Connection refused/.test(stderr)) return problemError('ssh-port-closed', data, where)
  // Errors before a session always contain a sentence with the host name. A session that is
  // interrupted ends with other messages, or with none.
  if (/^ssh: |connect to host|kex_exchange_identification|banner exchange/m.test(stderr)) {
    return problemError('ssh-connection-failed', data, where)
  }

  return problemError('ssh-connection-lost', { ...data, command }, where)
}

/**
 * While sshd handles many logins, it closes further connections at once (MaxStartups in
 * sshd_config(5), from the tenth on). This happens if many machines are behind one jump host. And
 * if sshd allows few sessions (MaxSessions), other commands can take them all before the ssh that
 * has opened the shared connection asks for its own. In both cases, nothing was started, so the
 * login can be repeated.
 */
export const isTurnedAway = (stderr: string): boolean =>
  /^kex_exchange_identification: .*(closed|reset)|^Failed to connect to new control master/m.test(
    stderr,
  )

/**
 * Ubuntu 26.04 has another implementation of sudo, with its own messages. If there is no sudo, env
 * reports that in the language of the host.
 */
const sudoRefusals =
  /^sudo(-rs)?: .*(password|terminal|tty|authenticat|not allowed|not in the sudoers)|^env: .*sudo/m

/** The option requiretty. "A terminal is required to read the password" has another cause. */
const requiresTerminal = /^sudo: .*must have a tty/m

/** The user can log in, but cannot become root. */
export const needsSudo = (t: SshLogin, stderr: string): ProblemError | undefined => {
  if (t.user === 'root' || !sudoRefusals.test(stderr)) return undefined

  const name = requiresTerminal.test(stderr) ? 'sudo-needs-terminal' : 'sudo-refused'
  return problemError(
    name,
    { address: t.address, user: t.user, said: lastLine(stderr) },
    { machine: t.name },
  )
}

export const isConnectionError = (error: unknown): error is ProblemError =>
  error instanceof ProblemError &&
  (/^Q300[3-8]$/.test(error.problem.code) ||
    error.problem.code === problemCodes['host-key-unknown-behind-jump'])

const refusals: readonly ProblemName[] = [
  'host-key-changed',
  'host-key-unknown',
  'host-key-unknown-behind-jump',
  'ssh-address-of-other-host',
  'ssh-login-refused',
  'ssh-port-closed',
  'sudo-refused',
  'sudo-needs-terminal',
]

/** Whether a host has answered, but does not let quorate run commands. */
export const isRefusal = (error: unknown): boolean =>
  error instanceof ProblemError &&
  refusals.some((name) => problemCodes[name] === error.problem.code)

const silent: readonly ProblemName[] = [
  'command-timed-out',
  'ssh-connection-failed',
  'ssh-connection-lost',
]

/** Whether nothing at the address has answered. A closed port or a refused login is an answer. */
export const isSilence = (error: unknown): boolean =>
  error instanceof ProblemError && silent.some((name) => problemCodes[name] === error.problem.code)
