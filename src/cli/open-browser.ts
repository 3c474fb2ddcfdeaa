import { spawn } from 'node:child_process'
import { describeError } from '../base/describe-error.js'
import type { Context } from './context.js'

type Env = Context['env']

/** A command and its first arguments, or (`not`) the reason why no browser can start. */
export type Opener = { program: string; args: string[]; env: Env } | { not: string }

const desktopVariables = [
  'PATH',
  'LANG',
  'DISPLAY',
  'WAYLAND_DISPLAY',
  'XAUTHORITY',
  'XDG_CURRENT_DESKTOP',
]

/**
 * Chooses the command that opens a URL for the user. Under sudo, the browser runs as the invoking
 * user, without root's environment.
 */
export const selectOpener = (env: Env, uid: number | undefined): Opener => {
  // $BROWSER is a colon-separated list of commands, in which %s stands for the URL.
  const browserCommand =
    env.BROWSER?.split(':')[0]
      ?.split(/\s+/)
      .filter((argument) => argument !== '' && argument !== '%s') ?? []
  if (process.platform === 'darwin' && browserCommand.length === 0 && uid !== 0) {
    return { program: 'open', args: [], env }
  }

  const [program = env.WSL_DISTRO_NAME ? 'wslview' : 'xdg-open', ...args] = browserCommand
  if (browserCommand.length === 0 && !env.DISPLAY && !env.WAYLAND_DISPLAY && !env.WSL_DISTRO_NAME) {
    return { not: 'there is no display' }
  }
  if (uid !== 0) return { program, args, env }

  // Running as root: switch to the user who called sudo. Without such a user, only an explicit
  // $BROWSER is started.
  const { SUDO_USER: sudoUser, SUDO_UID: sudoUid } = env
  if (!sudoUser || !sudoUid || sudoUid === '0') {
    return browserCommand.length > 0
      ? { program, args, env }
      : { not: 'a browser must not run as root' }
  }

  const session = {
    XDG_RUNTIME_DIR: `/run/user/${sudoUid}`,
    DBUS_SESSION_BUS_ADDRESS: `unix:path=/run/user/${sudoUid}/bus`,
  }
  const desktopEnv = Object.fromEntries(desktopVariables.map((name) => [name, env[name]]))

  return {
    program: 'runuser',
    args: ['-u', sudoUser, '--', program, ...args],
    env: { ...desktopEnv, ...session },
  }
}

/** Starts a browser that outlives this process. Calls `onFailure` with the reason if that fails. */
export const openBrowser = (
  createUrl: () => string,
  env: Env,
  onFailure: (reason: string) => void,
): void => {
  const opener = selectOpener(env, process.getuid?.())
  if ('not' in opener) {
    onFailure(opener.not)
    return
  }

  spawn(opener.program, [...opener.args, createUrl()], {
    env: opener.env,
    cwd: '/',
    stdio: 'ignore',
    detached: true,
  })
    .on('error', (error) => onFailure(`${opener.program} does not start: ${describeError(error)}`))
    .on('exit', (status) => status && onFailure(`${opener.program} exited with status ${status}`))
    .unref()
}
