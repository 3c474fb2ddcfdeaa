import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { discardError, fallBackTo } from '../base/trace.js'
import { lastLine, shellQuote } from '../machine/process.js'
import { streamedCommand } from '../machine/remote-command.js'
import { traceChild } from '../machine/trace-child.js'
import type { BackupPlace } from './place.js'

/** Transfers without progress for this long are aborted. */
const stallMs = 60_000

/** Kills the process if it makes no progress. Call the returned function after each progress. */
const watchdog = (child: ChildProcess): (() => void) => {
  const timer = setTimeout(() => child.kill('SIGKILL'), stallMs)
  child.once('close', () => clearTimeout(timer))
  return () => timer.refresh()
}

const textOf = async (output: AsyncIterable<Buffer>): Promise<string> => {
  const parts: Buffer[] = []
  for await (const chunk of output) parts.push(chunk)
  return Buffer.concat(parts).toString('utf8')
}

/**
 * Writes standard input to a file and prints its size. Flushes each 8 MiB before it reads the next
 * ones, so that the progress of a slow disk is seen. The dd of some hosts, such as network storage,
 * cannot do that.
 */
const receive = (path: string): string => {
  const flags = 'bs=8M iflag=fullblock oflag=dsync status=none'
  const copy = `if dd if=/dev/null of=/dev/null ${flags} 2>/dev/null; then dd of=${path} ${flags}; else cat > ${path}; fi`
  return `umask 077; { ${copy}; } && wc -c < ${path} || { rm -f ${path}; exit 1; }`
}

/**
 * A directory on another host. Uses `ssh` with the user's configuration, agent and jump hosts. The
 * host needs only a POSIX shell and a user with write access to the directory.
 */
export const openRemotePlace = (text: string, host: string, directory: string): BackupPlace => {
  const start = (action: string, command: string) => {
    const { line, after } = streamedCommand(command)
    const child = spawn(
      'ssh',
      ['-T', '-o', 'BatchMode=yes', '-o', 'ConnectTimeout=10', '--', host, line],
      {
        stdio: ['pipe', 'pipe', 'pipe'],
      },
    )

    traceChild(child, `ssh backup-host ${action}`)
    const moved = watchdog(child)
    let errors = ''
    child.stderr.on('data', (chunk: Buffer) => {
      errors = (errors + chunk.toString('utf8')).slice(-2000)
    })
    child.stdin.on('error', fallBackTo(undefined))

    const ended = once(child, 'close').then(([code, signal]) => {
      if (code !== 0) {
        throw new Error(
          signal
            ? `no progress for ${stallMs / 1000} s`
            : lastLine(errors) || `ssh ended with status ${code}`,
        )
      }
    })

    // The caller handles the error later. Without this, Node would report an unhandled rejection
    // before.
    ended.catch(fallBackTo(undefined))
    return { child, moved, ended, output: after(child.stdout) }
  }

  const run = async (action: string, command: string): Promise<string> => {
    const { child, ended, output } = start(action, command)
    child.stdin.end()
    const [response] = await Promise.all([textOf(output), ended])
    return response
  }

  const at = (name: string): string => shellQuote(`${directory}/${name}`)
  return {
    name: text,
    list: async () => {
      const out = await run(
        'list',
        `cd ${shellQuote(directory)} && for f in *; do [ ! -f "$f" ] || echo "$(wc -c < "$f") $f"; done`,
      )

      return out
        .split('\n')
        .filter(Boolean)
        .map((line) => ({
          name: line.trim().replace(/^\d+ /, ''),
          bytes: Number.parseInt(line, 10),
        }))
    },
    // An upload that was interrupted leaves its part, because the host cannot know that more was to
    // come.
    prepare: async () => {
      const place = shellQuote(directory)
      await run(
        'prepare',
        `umask 077; mkdir -p ${place} && [ -w ${place} ] && find ${place} -name '*.age.part' -mtime +0 -exec rm -f {} +`,
      )
    },
    write: async (name, source) => {
      const part = at(`${name}.part`)
      const { child, moved, ended, output } = start('write', receive(part))
      const answering = textOf(output)
      let bytes = 0

      try {
        for await (const chunk of source) {
          bytes += chunk.length
          moved()

          // If the command ends early, its own error is the reason, not the closed pipe.
          if (!child.stdin.write(chunk)) {
            await Promise.race([
              once(child.stdin, 'drain').catch((error: unknown) => {
                discardError(error)
                return ended
              }),
              ended,
            ])
          }
        }

        child.stdin.end()
        await ended

        const response = await answering
        if (Number(response) !== bytes) {
          throw new Error(`only ${response.trim()} of ${bytes} bytes were written`)
        }

        await run('rename', `sync ${part} 2>/dev/null; mv ${part} ${at(name)}`)
        return bytes
      } catch (error) {
        child.kill()
        await run('remove', `rm -f ${part}`).catch(fallBackTo(undefined))
        throw error
      }
    },
    read: async function* (name) {
      const { child, moved, ended, output } = start('read', `cat ${at(name)}`)
      child.stdin.end()
      try {
        for await (const chunk of output) {
          moved()
          yield chunk
        }

        await ended
      } finally {
        child.kill()
      }
    },
    remove: async (name) => void (await run('remove', `rm ${at(name)}`)),
  }
}
