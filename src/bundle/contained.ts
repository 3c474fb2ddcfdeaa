import { isInPath } from '../base/in-path.js'

/**
 * Makes a command end when quorate ends, for whatever reason (prctl(2) PR_SET_PDEATHSIG).
 * Otherwise, after `kill -9`, it would continue to write into a directory that the next build uses.
 * `alone` requires root and runs the command in process and mount namespaces of its own: everything
 * that it started ends with it, and no mount remains. Without setpriv, as on macOS, the command
 * stays as it is.
 */
export const contained = (
  argv: readonly [string, ...string[]],
  { alone = false } = {},
): [string, ...string[]] => {
  const apart = alone
    ? ['unshare', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc', '--']
    : []
  return alone || isInPath('setpriv')
    ? ['setpriv', '--pdeathsig', 'KILL', '--', ...apart, ...argv]
    : [...argv]
}
