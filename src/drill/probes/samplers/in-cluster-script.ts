import { guestFile } from '../../../package.js'
import { runPerl } from './perl-prelude.js'

/** One request that is repeated from inside a pod. */
export interface Query {
  key: string
  /** Unique number that the agent uses instead of the key. */
  intervalMs: number
  protocol: 'tcp' | 'udp'
  address: string
  port: number
  /** Bytes to send. For udp, the first two are replaced by an id that the response must repeat. */
  send: Uint8Array
  /** Perl pattern that the response must match, as hex bytes. */
  expect: string
}

/**
 * Sends requests at fixed times, whether or not earlier ones were answered, each on its own socket.
 * The limits are 500 ms to connect and 2 s in total. Output lines: `s KEY DUE TOOK WHY...` for each
 * sample, `v FROM TO` for a period in which the agent itself did not run. Ends with the pod.
 */
const perl = guestFile('probes/requests.pl')

const hex = (text: string | Uint8Array): string => Buffer.from(text).toString('hex')

const word = ({ key, intervalMs, protocol, address, port, send, expect }: Query): string => {
  const fields = [key, intervalMs, protocol, address, port, hex(send), hex(expect)]
  const text = fields.join(',')
  if (!/^[A-Za-z0-9.,:-]+$/.test(text)) throw new Error(`not safe in a shell: ${text}`)
  return text
}

/**
 * Shell text for a machine with a probe pod: finds the process of the pod by its program and port,
 * enters only its network namespace, and sends the requests from there. Exits with 44 if the
 * machine has no such pod.
 */
export const inClusterScript = (asks: readonly Query[], program: string, port: number): string =>
  `pod=
for p in /proc/[0-9]*; do
  read -r name 2>/dev/null <"$p/comm" || continue
  [ "$name" = ${program} ] && tr '\\0' ' ' <"$p/cmdline" 2>/dev/null | grep -q -- '--http-port=${port}' && pod=\${p#/proc/} && break
done
[ -n "$pod" ] || { echo 'no probe pod runs here' >&2; exit 44; }
${runPerl(perl, ['$pod', ...asks.map(word)], 'nsenter -t "$pod" -n -- ')}`

/** Shell text that sends the requests from the machine's own network. */
export const onNodeScript = (asks: readonly Query[]): string =>
  runPerl(perl, ['1', ...asks.map(word)])
