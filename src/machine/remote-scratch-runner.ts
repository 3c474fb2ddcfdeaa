// A `ScratchRunner` on a host: runs a bundle's binaries, such as etcd, unprivileged in a temporary
// directory over SSH, without installing them.

import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { stat } from 'node:fs/promises'
import { createServer, type Server, type Socket } from 'node:net'
import { basename, join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { computeFileDigest } from '../base/file-digest.js'
import { memo } from '../base/memo.js'
import { discardError } from '../base/trace.js'
import { problemError } from '../model/problem.js'
import { requireSpace } from './free-space.js'
import { guestScript } from './guest-script.js'
import { keepTail } from './output.js'
import { formatShellCommand, lastLine } from './process.js'
import {
  inPrivateDirectory,
  runUntilStdinCloses,
  type ScratchRunner,
  type WithScratchRunner,
} from './scratch-runner.js'
import type { SshMachine } from './ssh.js'

/** Not /tmp or /var, which can be mounted noexec. */
const parentDir = '/usr/local'
/** The binaries run as this UID, which no distribution assigns (systemd's list of UIDs). */
const uid = 65533
/** Stays free, so that an etcd member on the same disk can write. */
const reserveBytes = 1024 ** 3

/**
 * The host may run production workloads. So a binary runs without privileges, at a low CPU and
 * I/O priority, and is the first to be killed if memory runs out.
 */
const unprivilegedPrefix = [
  ...['choom', '-n', '1000', '--'],
  ...['nice', '-n', '19'],
  ...['ionice', '-c', '2', '-n', '7'],
  ...['setpriv', `--reuid=${uid}`, `--regid=${uid}`, '--clear-groups', '--no-new-privs', '--'],
  ...['env', '-i', 'PATH=/usr/bin:/bin'],
]

/**
 * Runs `work` with a temporary directory on the host. It exists as long as an SSH session, so the
 * host also removes it if quorate is killed.
 */
const inRemoteDirectory = async <T>(
  machine: SshMachine,
  work: (directory: string) => Promise<T>,
): Promise<T> => {
  const directory = `${parentDir}/quorate-try-${randomBytes(6).toString('hex')}`
  const { child, output } = await machine.stream(
    guestScript('machine/hold-directory.sh', { folder: directory, user: uid }),
  )
  const getStderr = keepTail([child.stderr])

  const closeEvent = once(child, 'close')
  try {
    if ((await output.next()).done) {
      await closeEvent
      throw problemError(
        'command-failed',
        { command: `mkdir ${directory}`, exit: child.exitCode ?? 1, stderr: lastLine(getStderr()) },
        { machine: machine.name },
      )
    }

    return await work(directory)
  } finally {
    child.stdin.end()
    await output.return(undefined)
    await closeEvent
  }
}

/**
 * Relays a connection through its own SSH session. That avoids SSH forwarding, which sshd may
 * forbid.
 */
const relayToRemoteSocket = async (
  machine: SshMachine,
  path: string,
  client: Socket,
): Promise<void> => {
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

/** Uploads a file if the disk has room for `copies` of it. Returns its path on the host. */
const uploadFile = async (
  machine: SshMachine,
  localPath: string,
  remotePath: string,
  copies: number,
): Promise<string> => {
  const { size } = await stat(localPath)
  await requireSpace(machine, { [parentDir]: { bytes: copies * size, reserveBytes } })
  await machine.upload(localPath, remotePath, { mode: 0o755 })

  return remotePath
}

/** Copies the host's installed binary if it has the same digest, and otherwise uploads it. */
const provideBinary = async (
  machine: SshMachine,
  name: string,
  localPath: string,
  remotePath: string,
): Promise<string> => {
  const digest = await computeFileDigest(localPath)
  const { stdout } = await machine.sh(
    guestScript('machine/copy-host-binary.sh', { name, digest, to: remotePath }),
  )

  return stdout.includes('copied') ? remotePath : uploadFile(machine, localPath, remotePath, 1)
}

/**
 * Runs binaries in a scratch directory on a host. `binaries` are the local paths of the binaries
 * for this host, by name. Those that the host does not have yet are uploaded.
 */
export const remoteScratchRunner =
  (machine: SshMachine, binaries: Readonly<Record<string, string>>): WithScratchRunner =>
  (work) =>
    inPrivateDirectory((socketDir) =>
      inRemoteDirectory(machine, async (directory) => {
        const ensureBinary = memo((name) =>
          provideBinary(machine, name, binaries[name] ?? name, `${directory}/${name}`),
        )
        const servers: Server[] = []
        let runCount = 0

        const runner: ScratchRunner = {
          run: async (binary, args, { files = {}, env = {}, ...options } = {}) => {
            const cwd = `${directory}/run-${++runCount}`
            await machine.write(
              Object.entries(files).map(([path, content]) => ({ path: `${cwd}/${path}`, content })),
            )

            const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`)
            const binaryPath = await ensureBinary(binary)
            const command = formatShellCommand([
              ...unprivilegedPrefix,
              ...variables,
              binaryPath,
              ...args,
            ])
            return machine.sh(
              `mkdir -p ${cwd} && chown -hR ${uid}:${uid} ${cwd} && cd ${cwd} && exec ${command}`,
              options,
            )
          },
          start: async (binary, args) => {
            const command = formatShellCommand([
              ...unprivilegedPrefix,
              await ensureBinary(binary),
              ...args,
            ])
            const { child } = await machine.stream(
              `cd ${directory} && set -- ${command} && { ${runUntilStdinCloses}; }`,
            )
            return child
          },
          // Needs room for three copies: the file, etcd's database, and another while it
          // defragments.
          provideFile: (path) => uploadFile(machine, path, `${directory}/${basename(path)}`, 3),
          socket: async (name) => {
            const server = createServer((client) =>
              relayToRemoteSocket(machine, `${directory}/${name}`, client).catch(
                (error: unknown) => {
                  discardError(error)
                  client.destroy()
                },
              ),
            )
            servers.push(server)

            const localPath = join(socketDir, name)
            await once(server.listen(localPath), 'listening')
            return localPath
          },
        }

        return work(runner).finally(() => servers.map((server) => server.close()))
      }),
    )
