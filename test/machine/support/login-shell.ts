import { renderScriptPrelude } from '../../../src/machine/login-environment.js'
import { runProcess } from '../../../src/machine/process.js'

/** Runs a script after a login with these variables and a strict umask. */
export const run = async (
  variables: string[],
  script: string,
  direct: string[] = [],
): Promise<string> => {
  const text = `umask 077; ${renderScriptPrelude(direct)}${script}`
  return (
    await runProcess(['env', '-i', `PATH=${process.env.PATH}`, ...variables, 'sh', '-c', text])
  ).stdout.trim()
}
