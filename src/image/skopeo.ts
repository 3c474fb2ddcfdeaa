import { existsSync } from 'node:fs'
import { open, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { describeError } from '../base/describe-error.js'
import { sha256 } from '../base/sha256.js'
import { discardError, fallBackTo } from '../base/trace.js'
import { withParentDeathSignal } from '../bundle/parent-death-signal.js'
import { lastLine, runProcess } from '../machine/process.js'
import { findFileSize, withScratchDirectory, writeBlob } from './blobs.js'
import { findRegistryLogin } from './logins.js'
import { type Manifest, parseManifest } from './manifest.js'
import { PullError, parsePullError } from './pull-error.js'
import { formatImageName, type ImageReference, isLoopbackRegistry } from './reference.js'

/**
 * skopeo talks to registries, so the proxy, CAs, mirrors and signature policy
 * of this computer apply.
 */
export interface SkopeoClient {
  /** The directory for blobs. */
  directory: string
  /** Prefix that runs a command in this computer's network. */
  prefix: readonly string[]
  signal?: AbortSignal
}

/** Shorter than the 30 s that containerd waits for the lab's registry mirror to respond. */
const manifestTimeoutMs = 20_000
/** A download is aborted if nothing arrives for this long. */
const stallMs = 120_000
const downloadTimeoutMs = 6 * 3_600_000

type Command = 'inspect' | 'copy'

/**
 * Runs skopeo with the local login. A failing credential helper matters only if the registry
 * requires a login. Throws a PullError.
 */
const runSkopeo = async (
  client: SkopeoClient,
  scratch: string,
  command: Command,
  reference: ImageReference,
  extraArgs: string[],
): Promise<string> => {
  const { registry } = reference
  let loginError: string | undefined
  const login = await findRegistryLogin(reference, process.env, client.prefix).catch(
    (error: unknown) => {
      loginError = describeError(error)
    },
  )

  // With /proc, the file has no name while it contains the password, so a killed process leaves
  // nothing.
  const authHandle = await open(join(scratch, 'auth.json'), 'wx', 0o600)
  try {
    const procPath = `/proc/${process.pid}/fd/${authHandle.fd}`
    const authFile = existsSync(procPath) ? procPath : join(scratch, 'auth.json')
    if (authFile === procPath) await rm(join(scratch, 'auth.json'))
    await authHandle.writeFile(JSON.stringify({ auths: { [registry]: login } }))

    const flagPrefix = command === 'copy' ? '--src-' : '--'
    const flags: string[] = []
    if (login) flags.push(`${flagPrefix}authfile=${authFile}`)
    else if (loginError) flags.push(`${flagPrefix}no-creds`)

    // Like Docker and containerd, accept plain HTTP on loopback.
    if (isLoopbackRegistry(registry)) flags.push(`${flagPrefix}tls-verify=false`)

    const argv = withParentDeathSignal([
      '/usr/bin/env',
      ...client.prefix,
      'skopeo',
      command,
      ...flags,
      `docker://${formatImageName(reference)}`,
      ...extraArgs,
    ])

    const timeoutMs = command === 'copy' ? downloadTimeoutMs : manifestTimeoutMs
    const result = await runProcess(argv, {
      name: 'skopeo',
      timeoutMs,
      allowFailure: true,
      ...(client.signal ? { signal: client.signal } : {}),
    }).catch((error: unknown) => {
      client.signal?.throwIfAborted()
      throw new PullError('failed', `${registry} is unreachable: ${describeError(error)}`, {
        cause: error,
      })
    })

    if (result.exit === 0) return result.stdout

    const error = parsePullError(
      lastLine(result.stderr) || `skopeo exited with status ${result.exit}`,
      registry,
    )

    throw error.kind === 'refused' && loginError
      ? new PullError('refused', `${registry} requires a login, but ${loginError}`)
      : error
  } finally {
    await rm(join(scratch, 'auth.json'), { force: true })
    await authHandle.close()
  }
}

/** The manifest or index exactly as the registry has it. Throws a PullError. */
export const fetchManifest = (client: SkopeoClient, reference: ImageReference): Promise<Manifest> =>
  withScratchDirectory(client.directory, async (scratch) => {
    const manifest = parseManifest(
      Buffer.from(await runSkopeo(client, scratch, 'inspect', reference, ['--raw'])),
    )
    if (reference.digest && manifest.digest !== reference.digest) {
      throw new PullError(
        'failed',
        `${reference.registry} sent content that does not match its digest`,
      )
    }

    return manifest
  })

const sumFileSizes = async (directory: string): Promise<number> => {
  const names = await readdir(directory).catch(fallBackTo([]))
  const sizes = await Promise.all(
    names.map((name) => findFileSize(join(directory, name)).catch(fallBackTo(0))),
  )

  return sizes.reduce((sum: number, size) => sum + (size ?? 0), 0)
}

/**
 * Downloads the blobs of one platform's manifest that the directory is missing, and verifies their
 * digests. `onProgress` gets the size of the unfinished files. Throws a PullError.
 */
export const fetchBlobs = (
  client: SkopeoClient,
  reference: ImageReference,
  onProgress: (bytes: number) => unknown,
): Promise<void> =>
  withScratchDirectory(client.directory, async (scratch) => {
    const stallController = new AbortController()
    const stallTimer = setTimeout(
      () =>
        stallController.abort(
          new PullError('failed', `${reference.registry} sent nothing for ${stallMs / 1000} s`),
        ),
      stallMs,
    )

    let lastBytes = 0
    const progressTimer = setInterval(async () => {
      const bytes = await sumFileSizes(scratch)
      if (bytes !== lastBytes) stallTimer.refresh()
      lastBytes = bytes
      onProgress(bytes)
    }, 500)

    const signal = AbortSignal.any([
      stallController.signal,
      ...(client.signal ? [client.signal] : []),
    ])
    const flags = [
      '--quiet',
      '--remove-signatures',
      `--dest-shared-blob-dir=${join(client.directory, 'blobs')}`,
    ]

    try {
      const run = (command: Command, extraArgs: string[]): Promise<string> =>
        runSkopeo({ ...client, signal }, scratch, command, reference, extraArgs)

      await run('copy', [`oci:${scratch}:image`, '--preserve-digests', ...flags]).catch(
        async (error: unknown) => {
          if (!describeError(error).includes('unknown flag: --preserve-digests')) throw error

          discardError(error)
          // Before version 1.6, as in Ubuntu 22.04, skopeo keeps the layers but converts the
          // configuration.
          await run('copy', [
            `oci:${scratch}:image`,
            '--dest-oci-accept-uncompressed-layers',
            ...flags,
          ])

          const bytes = Buffer.from(await run('inspect', ['--config', '--raw']))
          await writeBlob(client.directory, { digest: `sha256:${sha256(bytes)}`, bytes })
        },
      )
    } finally {
      clearInterval(progressTimer)
      clearTimeout(stallTimer)
    }
  })
