// Guesses from the source of a keepalived check script whether it sends a real request, or only
// tests that a process or port exists.

import type { CheckKind } from './summary.js'

/** What a check script does, as far as its source shows. */
export interface ScriptBehaviour {
  kind: CheckKind
  /** The script stops keepalived itself, so weight and `fall` do not matter. */
  stopsKeepalived: boolean
  /** The script's own request timeout. */
  limitMs: number | undefined
}

const requestPattern = /\b(curl|wget|kubectl|s_client|socat|check_http|genhash|GET)\b/

const processCheckPattern =
  /\b(killall|pidof|pgrep|pkill|ps|ss|netstat|lsof|nc|ncat|nmap)\s|\bkill\s+-0|\bsystemctl\s[^\n]{0,40}(is-active|status)|\/dev\/tcp\//

const otherCommandPattern =
  /\.(sh|py|pl)\s*($|[\s;&|)"'])|\b(python\d?|perl|source|mysql|psql|dig|docker|crictl|ping)\b/m

const classifyScript = (code: string): CheckKind => {
  if (requestPattern.test(code)) return 'request'
  return processCheckPattern.test(code) && !otherCommandPattern.test(code) ? 'process' : 'unknown'
}

/** Classifies a command line, or the text of a shell script. */
export const analyzeCheckScript = (text: string): ScriptBehaviour => {
  const code = text
    .split('\n')
    .filter((line) => !line.trimStart().startsWith('#'))
    .join('\n')
  const limitSeconds =
    /(?:--max-time[ =]|\bcurl\b[^\n]{0,200}?\s-[a-zA-Z]{0,8}m ?|--request-timeout[ =]|--timeout[ =]|\btimeout )(\d+\.?\d*)/.exec(
      code,
    )?.[1]

  return {
    kind: classifyScript(code),
    stopsKeepalived:
      /\b(stop|killall|pkill)\s+(-[1-9A-Z]\w*\s+)?keepalived|keepalived(\.service)?\s+stop/.test(
        code,
      ),
    limitMs: limitSeconds === undefined ? undefined : Number(limitSeconds) * 1000,
  }
}

const statusCheckPattern =
  /\bwget\b|\bcheck_http\b|http_code|\bgrep\b|\$\(|`|\s(-[a-zA-Z]{0,8}f[a-zA-Z]{0,8}|--fail[\w-]*)\s/

const credentialsPattern = /--cert|\s-E\s|authorization:/i

/**
 * The paths for which a script needs a successful HTTPS request without credentials. curl alone
 * accepts any status.
 */
export const listAnonymousPaths = (text: string): string[] =>
  text
    .replaceAll('\\\n', ' ')
    .split('\n')
    .filter(
      (line) =>
        !line.trimStart().startsWith('#') &&
        statusCheckPattern.test(`${line} `) &&
        !credentialsPattern.test(line),
    )
    .flatMap((line) => /https:\/\/[^\s/"']{1,300}(\/[\w/.-]*)?/.exec(line)?.slice(1, 2) ?? [])
    .map((path: string | undefined) => path ?? '/')

/** Finds the script that a command runs, such as `check.sh` in `/bin/bash check.sh 6443`. */
export const findScriptPath = (command: string): string | undefined =>
  command
    .split(/\s+/)
    .find((argument) => argument !== '' && !/^-|(^|\/)(env|sh|bash|sudo)$/.test(argument))
