import { isInPath } from '../base/in-path.js'

/**
 * Wraps a command so that it is killed when quorate exits for any reason (prctl(2)
 * PR_SET_PDEATHSIG). Otherwise, after `kill -9`, it would keep writing into a directory that the
 * next build uses. `inOwnNamespaces` requires root and adds PID and mount namespaces, so that no child
 * process or mount outlives the command. Without setpriv, as on macOS, the command is unchanged.
 */
export const withParentDeathSignal = (
  argv: readonly [string, ...string[]],
  { inOwnNamespaces = false } = {},
): [string, ...string[]] => {
  const unshareArgs = inOwnNamespaces
    ? ['unshare', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc', '--']
    : []
  return inOwnNamespaces || isInPath('setpriv')
    ? ['setpriv', '--pdeathsig', 'KILL', '--', ...unshareArgs, ...argv]
    : [...argv]
}
