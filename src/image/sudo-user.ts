import { runProcess } from '../machine/process.js'

/**
 * The user who ran `sudo quorate`. Labs need root, but registry logins and podman images usually
 * belong to this user.
 */
export interface SudoUser {
  home: string
  runtimeDir: string
  /** Prefix that runs a command as this user. */
  prefix: string[]
}

export const findSudoUser = async ({
  SUDO_UID: uid = '',
}: NodeJS.ProcessEnv): Promise<SudoUser | undefined> => {
  if (process.getuid?.() !== 0 || !/^[1-9]\d*$/.test(uid)) return undefined

  const { stdout } = await runProcess(['getent', 'passwd', uid], { allowFailure: true })
  const [name, , , group, , home] = stdout.trim().split(':')
  if (!home) return undefined

  const runtimeDir = `/run/user/${uid}`
  const variables = [`HOME=${home}`, `USER=${name}`, `XDG_RUNTIME_DIR=${runtimeDir}`]
  return {
    home,
    runtimeDir,
    prefix: [
      'setpriv',
      `--reuid=${uid}`,
      `--regid=${group}`,
      '--init-groups',
      'env',
      '-C',
      '/',
      ...variables,
    ],
  }
}
