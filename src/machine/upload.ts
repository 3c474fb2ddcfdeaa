import { spawn } from 'node:child_process'
import { createReadStream } from 'node:fs'
import { stat } from 'node:fs/promises'
import { fallBackTo } from '../base/trace.js'
import { problemError } from '../model/problem.js'
import { guestScript } from './guest-script.js'
import type { UploadOptions } from './machine.js'
import { formatShellCommand, lastLine } from './process.js'
import { buildRootPrefix, passScriptOnStdin } from './remote-command.js'
import { sshFailureStatus, toSshConnectionError } from './ssh-errors.js'
import type { SshLogin } from './ssh-login.js'

/** A transfer without progress is aborted after this time. */
export const stallMs = 60_000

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
  const [command, ...args] = sshCommand

  await new Promise<void>((resolve, reject) => {
    const child = spawn(
      command,
      [...args, `${buildRootPrefix(target.user)}${formatShellCommand(words)}`],
      {
        stdio: ['pipe', 'ignore', 'pipe'],
      },
    )
    const source = createReadStream(localPath, { highWaterMark: 1 << 18 })
    let stderr = ''
    let failure: unknown

    const abort = (reason: unknown): void => {
      failure ??= reason
      source.destroy()
      child.kill('SIGKILL')
    }

    const onStall = (): void =>
      abort(
        problemError(
          'upload-incomplete',
          { path: remotePath, stderr: `no progress for ${stallMs / 1000} s` },
          { machine: target.name },
        ),
      )

    let timer = setTimeout(onStall, stallMs)
    const onAbort = (): void => abort(options.signal?.reason)
    options.signal?.addEventListener('abort', onAbort, { once: true })

    let sentBytes = 0
    source.on('data', (chunk) => {
      sentBytes += chunk.length
      clearTimeout(timer)
      timer = setTimeout(onStall, stallMs)
      options.onProgress?.(sentBytes)
    })

    source.on('error', abort)
    child.stdin.on('error', fallBackTo(undefined))
    child.stdin.write(stdin)
    source.pipe(child.stdin)
    child.stderr.on('data', (chunk: Buffer) => {
      stderr = (stderr + chunk.toString('utf8')).slice(-2000)
    })
    child.on('error', abort)

    child.on('close', (code) => {
      clearTimeout(timer)
      options.signal?.removeEventListener('abort', onAbort)
      source.destroy()
      if (failure !== undefined) return reject(failure)
      if (code === 0) return resolve()
      if (code === sshFailureStatus) {
        return reject(toSshConnectionError(target, stderr, `upload ${remotePath}`))
      }

      reject(toUploadError(target.name, remotePath, stderr))
    })
  })
}
