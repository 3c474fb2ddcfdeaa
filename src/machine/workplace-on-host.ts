import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { stat } from 'node:fs/promises'
import { createServer, type Server, type Socket } from 'node:net'
import { basename, join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { digestOfFile } from '../base/file-digest.js'
import { memo } from '../base/memo.js'
import { discardError } from '../base/trace.js'
import { problemError } from '../model/problem.js'
import { requireSpace } from './free-space.js'
import { guestScript } from './guest-script.js'
import { lastLine, pasteable } from './process.js'
import type { SshMachine } from './ssh.js'
import { inPrivateDirectory, tied, type WithWorkplace, type Workplace } from './workplace.js'

/** /tmp and /var can forbid programs. */
const parent = '/usr/local'
/** No distribution gives this number to a user (systemd's list of UIDs). */
const user = 65533
/** Stays free, so that an etcd member on the same disk can write. */
const reserveBytes = 1024 ** 3

/**
 * The host may serve users. So a program has no rights, gives way to all others, and is the first
 * to end if memory runs out.
 */
const harmless = [
  ...['choom', '-n', '1000', '--', 'nice', '-n', '19', 'ionice', '-c', '2', '-n', '7'],
  ...[
    'setpriv',
    `--reuid=${user}`,
    `--regid=${user}`,
    '--clear-groups',
    '--no-new-privs',
    '--',
    'env',
    '-i',
    'PATH=/usr/bin:/bin',
  ],
]

/** The directory exists as long as a session, so the host also removes it if quorate is killed. */
const inDirectoryOn = async <T>(
  machine: SshMachine,
  work: (directory: string) => Promise<T>,
): Promise<T> => {
  const folder = `${parent}/quorate-try-${randomBytes(6).toString('hex')}`
  const { child, output } = await machine.stream(
    guestScript('machine/hold-folder.sh', { folder, user }),
  )
  let said = ''

  child.stderr.on('data', (chunk) => {
    said += chunk
  })

  const ended = once(child, 'close')
  try {
    if ((await output.next()).done) {
      await ended
      throw problemError(
        'command-failed',
        { command: `mkdir ${folder}`, exit: child.exitCode ?? 1, stderr: lastLine(said) },
        { machine: machine.name },
      )
    }

    return await work(folder)
  } finally {
    child.stdin.end()
    await output.return(undefined)
    await ended
  }
}

/** Each connection gets a session. That needs no forwarding, which sshd may forbid. */
const relayTo = async (machine: SshMachine, path: string, client: Socket): Promise<void> => {
  client.on('error', (error: unknown) => {
    discardError(error)
    client.destroy()
  })

  const { child, output } = await machine.stream(guestScript('machine/relay.sh', { path }))
  child.stderr.resume()
  client.pipe(child.stdin)
  client.once('close', () => child.stdin.end())
  await pipeline(output, client)
}

/**
 * `binaries` are the paths on this computer of the programs for this host. Those that the host does
 * not have yet are uploaded.
 */
export const onHost =
  (machine: SshMachine, binaries: Readonly<Record<string, string>>): WithWorkplace =>
  (work) =>
    inPrivateDirectory((sockets) =>
      inDirectoryOn(machine, async (directory) => {
        const send = async (path: string, to: string, copies: number): Promise<string> => {
          await requireSpace(machine, {
            [parent]: { bytes: copies * (await stat(path)).size, reserveBytes },
          })
          await machine.upload(path, to, { mode: 0o755 })

          return to
        }

        const pathOf = memo(async (name) => {
          const [path, to] = [binaries[name] ?? name, `${directory}/${name}`]
          const { stdout } = await machine.sh(
            guestScript('machine/copy-own-program.sh', {
              name,
              digest: await digestOfFile(path),
              to,
            }),
          )

          return stdout.includes('copied') ? to : send(path, to, 1)
        })

        const servers: Server[] = []
        let runs = 0
        const place: Workplace = {
          run: async (program, args, { files = {}, env = {}, ...options } = {}) => {
            const cwd = `${directory}/run-${++runs}`
            await machine.write(
              Object.entries(files).map(([path, content]) => ({ path: `${cwd}/${path}`, content })),
            )

            const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`)
            const command = pasteable([...harmless, ...variables, await pathOf(program), ...args])
            return machine.sh(
              `mkdir -p ${cwd} && chown -hR ${user}:${user} ${cwd} && cd ${cwd} && exec ${command}`,
              options,
            )
          },
          start: async (program, args) =>
            (
              await machine.stream(
                `cd ${directory} && set -- ${pasteable([...harmless, await pathOf(program), ...args])} && { ${tied}; }`,
              )
            ).child,
          // etcd needs a copy, and another one while it defragments.
          bring: (path) => send(path, `${directory}/${basename(path)}`, 3),
          socket: async (name) => {
            const server = createServer((client) =>
              relayTo(machine, `${directory}/${name}`, client).catch((error: unknown) => {
                discardError(error)
                client.destroy()
              }),
            )

            servers.push(server)
            await once(server.listen(join(sockets, name)), 'listening')
            return join(sockets, name)
          },
        }

        return work(place).finally(() => servers.map((server) => server.close()))
      }),
    )
