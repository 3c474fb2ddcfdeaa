import { randomBytes } from 'node:crypto'
import { pasteable, shellQuote } from './process.js'

/** A command line for the login shell of a machine. */
export interface RemoteCommand {
  line: string
  /**
   * Ends the command and all processes that it started, in a second session: sshd does not end
   * processes without a terminal when the client disconnects.
   */
  killLine: string
  /**
   * Printed on standard error by a command that really exited with 255, which is also ssh's status
   * for a lost connection.
   */
  mark: string
  /**
   * Printed before the output of the command. What is before it comes from the login shell, for
   * example from an echo in ~/.bashrc.
   */
  start: string
}

/**
 * Start of a command line that runs as root. In the language of the host, or of the user, whose ssh
 * may send it, quorate would not recognise messages such as "No space left on device". The login
 * shell can be any program, so it only gets words.
 */
export const asRoot = (user: string): string => `env LC_ALL=C ${user === 'root' ? '' : 'sudo -n '}`

/** In the RHEL family, the secure_path of sudo lacks the directory of the cluster's programs. */
const withLocalPrograms =
  'case :$PATH: in *:/usr/local/bin:*) ;; *) PATH=/usr/local/bin:$PATH ;; esac'

const startMark = (token: string): string => `quorate-start-${token}`

/**
 * Wraps a shell script whose output can be long, for the login shell of any host. `after` returns
 * the output without what the login shell has printed before it.
 */
export const streamedCommand = (
  script: string,
): { line: string; after: (output: AsyncIterable<Buffer>) => AsyncGenerator<Buffer> } => {
  const start = startMark(randomBytes(8).toString('hex'))
  return {
    line: `sh -c ${shellQuote(`echo ${start}; ${script}`)}`,
    after: async function* (output) {
      let before: Buffer | undefined = Buffer.alloc(0)
      for await (const chunk of output) {
        if (!before) {
          yield chunk
          continue
        }

        before = Buffer.concat([before, chunk])
        const at = before.indexOf(`${start}\n`)
        if (at < 0) continue

        const rest = before.subarray(at + start.length + 1)
        before = undefined

        // Without output, the first thing that a reader gets is the error of the command.
        if (rest.length > 0) yield rest
      }
    },
  }
}

/**
 * Wraps a command for a machine. Its environment contains a token that identifies the command's
 * processes. `timeout` ends them there if the connection is lost: 2 s after the deadline of
 * quorate, so that quorate's timeout is the one that is reported.
 */
export const remoteCommand = (
  words: readonly string[],
  user: string,
  timeoutMs: number,
): RemoteCommand => {
  const token = randomBytes(8).toString('hex')
  const mark = `quorate-exit-255-${token}`
  const start = startMark(token)
  const seconds = Math.ceil(timeoutMs / 1000) + 2
  const wrapper = `echo ${start}; ${withLocalPrograms}; QUORATE_RUN=${token} timeout -s KILL ${seconds} "$@"; r=$?; [ "$r" -ne 255 ] || echo ${mark} >&2; exit "$r"`

  // One search can miss a process that is being forked, so it is repeated.
  const kill = `for i in 1 2 3; do p=$(grep -lsz '^QUORATE_RUN=${token}$' /proc/[0-9]*/environ | tr -dc '0-9\\n'); [ -z "$p" ] && break; kill -9 $p; done 2>/dev/null; true`
  return {
    line: `${asRoot(user)}sh -c ${shellQuote(wrapper)} sh ${pasteable(words)}`,
    killLine: `${asRoot(user)}sh -c ${shellQuote(kill)}`,
    mark,
    start,
  }
}

/** Printed on standard error by a command of `onlyAt` that did not run. */
export const otherHostMark = 'quorate-address-not-here'

/**
 * A command that runs only on a host with this address. A new host may not have the program `ip`
 * yet.
 */
export const onlyAt = (address: string, words: readonly string[]): string[] => [
  'sh',
  '-c',
  `grep -B1 '/32 host LOCAL' /proc/net/fib_trie | grep -qwF "$0" || { echo ${otherHostMark} >&2; exit 1; }; exec "$@"`,
  address,
  ...words,
]

/**
 * Returns a command that runs shell text from standard input, and that input: the text, then the
 * script's own input. `head -c` reads exactly the bytes of the text from a pipe, so a command in
 * the script cannot consume the rest of the script.
 */
export const scriptOnInput = (
  script: string,
  input: string | Uint8Array = '',
): { words: string[]; stdin: Buffer } => {
  const text = Buffer.from(script, 'utf8')
  const own = typeof input === 'string' ? Buffer.from(input, 'utf8') : Buffer.from(input)
  return {
    words: ['sh', '-c', `s=$(head -c ${text.length}; echo x); eval "\${s%x}"`],
    stdin: Buffer.concat([text, own]),
  }
}
