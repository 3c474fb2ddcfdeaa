import type { CheckKind } from './summary.js'

/** What the text of a check shows. */
export interface ScriptBehaviour {
  kind: CheckKind
  /** It stops keepalived itself, so weight and `fall` do not matter. */
  stopsKeepalived: boolean
  /** Its own time limit for a request. */
  limitMs: number | undefined
}

const requests = /\b(curl|wget|kubectl|s_client|socat|check_http|genhash|GET)\b/

const looksAtProcess =
  /\b(killall|pidof|pgrep|pkill|ps|ss|netstat|lsof|nc|ncat|nmap)\s|\bkill\s+-0|\bsystemctl\s[^\n]{0,40}(is-active|status)|\/dev\/tcp\//

const runsMore =
  /\.(sh|py|pl)\s*($|[\s;&|)"'])|\b(python\d?|perl|source|mysql|psql|dig|docker|crictl|ping)\b/m

/** Classifies a command line, or the text of a shell script. */
export const behaviourOf = (text: string): ScriptBehaviour => {
  const code = text
    .split('\n')
    .filter((line) => !line.trimStart().startsWith('#'))
    .join('\n')
  const limit =
    /(?:--max-time[ =]|\bcurl\b[^\n]{0,200}?\s-[a-zA-Z]{0,8}m ?|--request-timeout[ =]|--timeout[ =]|\btimeout )(\d+\.?\d*)/.exec(
      code,
    )?.[1]

  const kind = requests.test(code)
    ? 'request'
    : looksAtProcess.test(code) && !runsMore.test(code)
      ? 'process'
      : 'unknown'

  return {
    kind,
    stopsKeepalived:
      /\b(stop|killall|pkill)\s+(-[1-9A-Z]\w*\s+)?keepalived|keepalived(\.service)?\s+stop/.test(
        code,
      ),
    limitMs: limit === undefined ? undefined : Number(limit) * 1000,
  }
}

const looksAtStatus =
  /\bwget\b|\bcheck_http\b|http_code|\bgrep\b|\$\(|`|\s(-[a-zA-Z]{0,8}f[a-zA-Z]{0,8}|--fail[\w-]*)\s/

const hasCredentials = /--cert|\s-E\s|authorization:/i

/**
 * The paths for which a script needs a successful HTTPS request without credentials. curl alone
 * accepts any status.
 */
export const anonymousPathsOf = (text: string): string[] =>
  text
    .replaceAll('\\\n', ' ')
    .split('\n')
    .filter(
      (line) =>
        !line.trimStart().startsWith('#') &&
        looksAtStatus.test(`${line} `) &&
        !hasCredentials.test(line),
    )
    .flatMap((line) => /https:\/\/[^\s/"']{1,300}(\/[\w/.-]*)?/.exec(line)?.slice(1, 2) ?? [])
    .map((path: string | undefined) => path ?? '/')

/**
 * The file that a command line runs: `/etc/keepalived/check.sh` of `/bin/bash
 * /etc/keepalived/check.sh 6443`.
 */
export const scriptPathOf = (command: string): string | undefined =>
  command.split(/\s+/).find((word) => word !== '' && !/^-|(^|\/)(env|sh|bash|sudo)$/.test(word))
