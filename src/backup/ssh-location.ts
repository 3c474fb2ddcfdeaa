// Stores backups in a directory on another host (`user@host:path`), by running shell commands over
// SSH.

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { discardError, fallBackTo } from '../base/trace.js'
import { lastLine, shellQuote } from '../machine/process.js'
import { buildStreamedCommand } from '../machine/remote-command.js'
import { traceChild } from '../machine/trace-child.js'
import type { BackupLocation } from './location.js'

/** Transfers without progress for this long are aborted. */
const stallMs = 60_000

/** Kills the process if it makes no progress. Call the returned function after each progress. */
const startWatchdog = (child: ChildProcess): (() => void) => {
  const timer = setTimeout(() => child.kill('SIGKILL'), stallMs)
  child.once('close', () => clearTimeout(timer))
  return () => timer.refresh()
}

const readText = async (output: AsyncIterable<Buffer>): Promise<string> => {
  const parts: Buffer[] = []
  for await (const chunk of output) parts.push(chunk)
  return Buffer.concat(parts).toString('utf8')
}

/**
 * Builds a command that writes standard input to a file and prints its size. It flushes every 8 MiB
 * before reading on, so that a slow disk still shows progress. It falls back to cat on hosts whose
 * dd cannot do that, such as network storage.
 */
const buildReceiveCommand = (path: string): string => {
  const flags = 'bs=8M iflag=fullblock oflag=dsync status=none'
  const copy = `if dd if=/dev/null of=/dev/null ${flags} 2>/dev/null; then dd of=${path} ${flags}; else cat > ${path}; fi`
  return `umask 077; { ${copy}; } && wc -c < ${path} || { rm -f ${path}; exit 1; }`
}

/**
 * A directory on another host. Uses `ssh` with the user's configuration, agent and jump hosts. The
 * host needs only a POSIX shell and a user with write access to the directory.
 */
export const openSshLocation = (text: string, host: string, directory: string): BackupLocation => {
  const startSsh = (action: string, command: string) => {
    const { line, after } = buildStreamedCommand(command)
    const child = spawn(
      'ssh',
      ['-T', '-o', 'BatchMode=yes', '-o', 'ConnectTimeout=10', '--', host, line],
      {
        stdio: ['pipe', 'pipe', 'pipe'],
      },
    )

    traceChild(child, `ssh backup-host ${action}`)
    const resetWatchdog = startWatchdog(child)
    let stderr = ''
    child.stderr.on('data', (chunk: Buffer) => {
      stderr = (stderr + chunk.toString('utf8')).slice(-2000)
    })
    child.stdin.on('error', fallBackTo(undefined))

    const exited = once(child, 'close').then(([code, signal]) => {
      if (code !== 0) {
        throw new Error(
          signal
            ? `no progress for ${stallMs / 1000} s`
            : lastLine(stderr) || `ssh exited with status ${code}`,
        )
      }
    })

    // The caller handles the error later. Without this, Node would report an unhandled rejection
    // before.
    exited.catch(fallBackTo(undefined))
    return { child, resetWatchdog, exited, output: after(child.stdout) }
  }

  const run = async (action: string, command: string): Promise<string> => {
    const { child, exited, output } = startSsh(action, command)
    child.stdin.end()
    const [response] = await Promise.all([readText(output), exited])
    return response
  }

  const quotePath = (name: string): string => shellQuote(`${directory}/${name}`)
  return {
    name: text,
    list: async () => {
      const listing = await run(
        'list',
        `cd ${shellQuote(directory)} && for f in *; do [ ! -f "$f" ] || echo "$(wc -c < "$f") $f"; done`,
      )

      return listing
        .split('\n')
        .filter(Boolean)
        .map((line) => ({
          name: line.trim().replace(/^\d+ /, ''),
          bytes: Number.parseInt(line, 10),
        }))
    },
    // Also deletes .part files older than a day. An interrupted upload leaves one behind, because
    // the host cannot tell that it is incomplete.
    prepare: async () => {
      const quotedDirectory = shellQuote(directory)
      await run(
        'prepare',
        `umask 077; mkdir -p ${quotedDirectory} && [ -w ${quotedDirectory} ] && find ${quotedDirectory} -name '*.age.part' -mtime +0 -exec rm -f {} +`,
      )
    },
    write: async (name, source) => {
      const partialPath = quotePath(`${name}.part`)
      const { child, resetWatchdog, exited, output } = startSsh(
        'write',
        buildReceiveCommand(partialPath),
      )
      const sizeOutput = readText(output)
      let bytes = 0

      try {
        for await (const chunk of source) {
          bytes += chunk.length
          resetWatchdog()

          // If the command exits early, its own error is the reason, not the closed pipe.
          if (!child.stdin.write(chunk)) {
            await Promise.race([
              once(child.stdin, 'drain').catch((error: unknown) => {
                discardError(error)
                return exited
              }),
              exited,
            ])
          }
        }

        child.stdin.end()
        await exited

        const response = await sizeOutput
        if (Number(response) !== bytes) {
          throw new Error(`only ${response.trim()} of ${bytes} bytes were written`)
        }

        await run(
          'rename',
          `sync -d ${partialPath} 2>/dev/null; mv ${partialPath} ${quotePath(name)}`,
        )
        return bytes
      } catch (error) {
        child.kill()
        await run('remove', `rm -f ${partialPath}`).catch(fallBackTo(undefined))
        throw error
      }
    },
    read: async function* (name) {
      const { child, resetWatchdog, exited, output } = startSsh('read', `cat ${quotePath(name)}`)
      child.stdin.end()
      try {
        for await (const chunk of output) {
          resetWatchdog()
          yield chunk
        }

        await exited
      } finally {
        child.kill()
      }
    },
    remove: async (name) => void (await run('remove', `rm ${quotePath(name)}`)),
  }
}
