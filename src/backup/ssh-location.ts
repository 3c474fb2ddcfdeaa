// Stores backups in a directory on another host (`user@host:path`), by running shell commands over
// SSH.

import { once } from 'node:events'
import { text as readText } from 'node:stream/consumers'
import { discardError, fallBackTo } from '../base/trace.js'
import { lastLine, shellQuote } from '../machine/process.js'
import { buildStreamedCommand } from '../machine/remote-command.js'
import { buildOtherHostArgv } from '../machine/ssh-target.js'
import { stallReason, startSshTransfer } from '../machine/ssh-transfer.js'
import { traceChild } from '../machine/trace-child.js'
import type { BackupLocation } from './location.js'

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
    const { child, reportProgress, ending } = startSshTransfer(buildOtherHostArgv(host), line)
    traceChild(child, `ssh backup-host ${action}`)

    const exited = ending.then(({ exit, stderr, hasStalled }) => {
      if (hasStalled) throw new Error(stallReason)
      if (exit !== 0) throw new Error(lastLine(stderr) || `ssh exited with status ${exit}`)
    })

    // The caller handles the error later. Without this, Node would report an unhandled rejection
    // before.
    exited.catch(fallBackTo(undefined))
    return { child, reportProgress, exited, output: after(child.stdout) }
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
      const { child, reportProgress, exited, output } = startSsh(
        'write',
        buildReceiveCommand(partialPath),
      )
      const sizeOutput = readText(output)
      let bytes = 0

      try {
        for await (const chunk of source) {
          bytes += chunk.length
          reportProgress()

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
      const { child, reportProgress, exited, output } = startSsh('read', `cat ${quotePath(name)}`)
      child.stdin.end()
      try {
        for await (const chunk of output) {
          reportProgress()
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
