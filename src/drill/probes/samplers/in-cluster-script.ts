import { guestFile } from '../../../package.js'
import { perlPrelude, renderPerlCommand } from './perl-prelude.js'

/** One request that is repeated from inside a pod. */
export interface AgentQuery {
  key: string
  intervalMs: number
  protocol: 'tcp' | 'udp'
  address: string
  port: number
  /** Bytes to send. For udp, the first two are replaced by an id that the response must repeat. */
  send: Uint8Array
  /** Perl pattern that the response must match. */
  expect: string
}

/** A query with the name of its results in a report. */
export interface NamedQuery extends AgentQuery {
  probe: string
}

/**
 * Sends requests at fixed times, whether or not earlier ones got a response, each on its own
 * socket. The limits are 500 ms to connect and 2 s in total. Output lines: `s KEY DUE TOOK WHY...`
 * for each sample, `v FROM TO` for a period in which the agent itself did not run. Exits with the
 * pod.
 */
const perl = guestFile('probes/requests.pl')

const toHex = (text: string | Uint8Array): string => Buffer.from(text).toString('hex')

const formatQueryArgument = ({
  key,
  intervalMs,
  protocol,
  address,
  port,
  send,
  expect,
}: AgentQuery): string => {
  const fields = [key, intervalMs, protocol, address, port, toHex(send), toHex(expect)]
  const text = fields.join(',')
  if (!/^[A-Za-z0-9.,:-]+$/.test(text)) throw new Error(`not safe in a shell: ${text}`)
  return text
}

/**
 * Renders the script for a machine with a probe pod. It finds the process by its name and that of
 * the DaemonSet, enters only its network namespace, and sends the requests from there. Exits with
 * 44 if the machine has no such pod.
 */
export const renderInPodScript = (
  queries: readonly AgentQuery[],
  processName: string,
  daemonSet: string,
): string =>
  `pod=
for p in /proc/[0-9]*; do
  read -r name 2>/dev/null <"$p/comm" || continue
  [ "$name" = ${processName} ] && grep -qsz '^HOSTNAME=${daemonSet}-.....$' "$p/environ" && pod=\${p#/proc/} && break
done
[ -n "$pod" ] || { echo 'no probe pod runs here' >&2; exit 44; }
${renderPerlCommand(perl, ['$pod', ...queries.map(formatQueryArgument)], 'nsenter -t "$pod" -n -- ')}`

/** Renders a script that sends the requests from the host network. PID 1 stands in for the pod. */
export const renderOnNodeScript = (queries: readonly AgentQuery[]): string =>
  renderPerlCommand(perl, ['1', ...queries.map(formatQueryArgument)])

/** The command of a container that sends the requests. The kubelet reduces each `$$` to `$`. */
export const renderContainerCommand = (queries: readonly AgentQuery[]): string[] => {
  const code = `${perlPrelude}${perl}`.replaceAll('$', () => '$$')
  return ['perl', '-e', code, '1', ...queries.map(formatQueryArgument)]
}
