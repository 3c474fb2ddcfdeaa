import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { problemError } from '../model/problem.js'
import { guestScript } from './guest-script.js'
import type { UploadOptions } from './machine.js'
import { formatShellCommand, lastLine } from './process.js'
import { buildRootPrefix, passScriptOnStdin } from './remote-command.js'
import { sshFailureStatus, toSshConnectionError } from './ssh-errors.js'
import type { SshLogin } from './ssh-login.js'
import { stallReason, startSshTransfer } from './ssh-transfer.js'

const toUploadError = (machine: string, path: string, stderr: string): Error => {
  if (/no space left on device|disk quota exceeded/i.test(stderr)) {
    const data = { command: `upload ${path}`, said: lastLine(stderr) }
    return problemError('disk-full', data, { machine })
  }

  return problemError('upload-incomplete', { path, stderr: stderr.trim().slice(-600) }, { machine })
}

/**
 * Sends a local file over `ssh`. It is written to a temporary file, its size and any expected
 * digest are compared, then it is flushed and renamed.
 *
 * Throws upload-incomplete if it does not arrive intact, disk-full if the disk on the machine is
 * full, a problem from ssh-errors.ts if the connection fails, and the signal's reason.
 */
export const uploadOverSsh = async (
  sshCommand: readonly [string, ...string[]],
  target: SshLogin,
  localPath: string,
  remotePath: string,
  options: UploadOptions,
): Promise<void> => {
  options.signal?.throwIfAborted()
  const { size, digest } = options.expected ?? { size: (await stat(localPath)).size, digest: '' }
  const mode = (options.mode ?? 0o644).toString(8)
  const { words, stdin } = passScriptOnStdin(
    guestScript(
      'machine/receive-file.sh',
      { path: remotePath, size, digest, mode, gunzip: options.gunzip ? 'yes' : '' },
      'machine/file-digest.sh',
      'machine/flush.sh',
    ),
  )
  const command = `${buildRootPrefix(target.user)}${formatShellCommand(words)}`
  const { child, reportProgress, ending } = startSshTransfer(sshCommand, command)

  const { signal, onProgress } = options
  const source = createReadStream(localPath, { highWaterMark: 1 << 18 })
  const kill = (): void => void child.kill('SIGKILL')
  signal?.addEventListener('abort', kill, { once: true })

  let readError: unknown
  source.on('error', (error) => {
    readError = error
    kill()
  })
  source.on('data', () => {
    reportProgress()
    onProgress?.(source.bytesRead)
  })
  child.stdout.resume()
  child.stdin.write(stdin)
  source.pipe(child.stdin)

  const { exit, stderr, hasStalled } = await ending.finally(() => {
    signal?.removeEventListener('abort', kill)
    source.destroy()
  })

  signal?.throwIfAborted()
  if (readError) throw readError
  if (exit === sshFailureStatus) throw toSshConnectionError(target, stderr, `upload ${remotePath}`)
  if (exit !== 0) throw toUploadError(target.name, remotePath, hasStalled ? stallReason : stderr)
}
