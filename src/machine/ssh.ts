// Runs commands on a machine with the system's OpenSSH, so that the user's ssh_config, agents, jump
// hosts and hardware keys work. Each machine has one shared connection (ControlMaster): the first
// `ssh` process opens it, and later ones use its control socket.

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { pause } from '../base/clock.js'
import { sha256 } from '../base/sha256.js'
import { discardError, fallBackTo, traceCommand } from '../base/trace.js'
import { whileWaiting } from '../base/waiting.js'
import type { FileSpec } from '../model/managed-file.js'
import { ProblemError } from '../model/problem.js'
import { problemCodes } from '../model/problem-codes.js'
import { waitForCommand } from './command-wait.js'
import { buildMasterOnlyArgv, ensureControlDir, stopControlMaster } from './control-dir.js'
import { describeScript, nameScriptForTrace } from './guest-script.js'
import { renderScriptPrelude } from './login-environment.js'
import { directLogins, jumpHostLogins, type LoginQueue } from './login-queue.js'
import type { CommandResult, Machine, RunOptions, ScriptSession, UploadOptions } from './machine.js'
import { commandError, formatShellCommand, runProcess } from './process.js'
import {
  buildReadScript,
  buildRemoteCommand,
  buildRootPrefix,
  buildStreamedCommand,
  missingFileStatus,
  passScriptOnStdin,
  restrictToAddress,
} from './remote-command.js'
import { SharedConnection } from './shared-connection.js'
import { Slots } from './slots.js'
import {
  findSudoError,
  findWrongHostError,
  getLoginPauseMs,
  isLoginThrottled,
  maxLoginAttempts,
  sshFailureStatus,
  toSshConnectionError,
} from './ssh-errors.js'
import {
  buildPinnedAddressOptions,
  readSshSettings,
  type SshLogin,
  toSshLogin,
  usesJumpHost,
} from './ssh-login.js'
import { withSshRepair } from './ssh-repairs.js'
import { openSshSession } from './ssh-session.js'
import { buildSshArgv, getControlPath, type SshTarget } from './ssh-target.js'
import { stallMs } from './ssh-transfer.js'
import { waitForTurnToStart } from './start-in-turn.js'
import { traceChild } from './trace-child.js'
import { uploadOverSsh } from './upload.js'
import { packFiles, unpackScript } from './write-files.js'

/**
 * Maximum number of parallel sessions on one connection. sshd rejects more than MaxSessions, whose
 * default is 10 (sshd_config(5)).
 */
const maxSessions = 8

/**
 * Methods throw command-failed or disk-full for a failed command, command-timed-out at its deadline
 * (the command is killed on the machine), or a connection or sudo problem from ssh-errors.ts.
 */
export class SshMachine implements Machine {
  readonly name: string
  readonly address: string
  readonly #target: SshTarget
  readonly #controlPath: string
  readonly #slots = new Slots(maxSessions)
  #pinnedAddressOptions: string[] | undefined
  /** The output of `ssh -G`, once `login` has read it. */
  #settings: string | undefined
  #login: Promise<SshLogin> | undefined
  readonly #forwards = new Map<string, Promise<void>>()
  readonly #connection: SharedConnection

  constructor(target: SshTarget) {
    this.name = target.name
    this.address = target.nodeAddress ?? target.resolved ?? target.address
    this.#target = target
    this.#controlPath = getControlPath(target)
    this.#connection = new SharedConnection(this, this.#controlPath, () => this.#getLoginQueue())
  }

  /** The ssh command line up to the host. `quorate ssh` uses it, too. */
  argv(extra: readonly string[] = []): [string, ...string[]] {
    ensureControlDir(this.#target.controlDir)
    this.#pinnedAddressOptions ??= buildPinnedAddressOptions(this.#target, this.#settings)
    return buildSshArgv(this.#target, [...extra, ...this.#pinnedAddressOptions])
  }

  /**
   * Resolves the effective SSH settings, without logging in. Cached, because it starts a process. A
   * failure is not cached: this computer may have been busy.
   */
  login(): Promise<SshLogin> {
    this.#login ??= this.#resolveLogin().catch((error: unknown) => {
      this.#login = undefined
      throw error
    })

    return this.#login
  }

  async #resolveLogin(): Promise<SshLogin> {
    this.#settings = await readSshSettings(this.#target)
    return toSshLogin(this.#target, this.#settings)
  }

  async #getLoginQueue(): Promise<LoginQueue> {
    await this.login()
    return usesJumpHost(this.#target, this.#settings) ? jumpHostLogins : directLogins
  }

  getLoginTurnMs(): number {
    return this.#connection.getLoginTurnMs()
  }

  async sh(script: string, options: RunOptions = {}): Promise<CommandResult> {
    const { words, stdin } = passScriptOnStdin(
      `${renderScriptPrelude(this.#target.direct)}${script}`,
      options.stdin,
    )

    return await this.#track(
      () => nameScriptForTrace(script),
      options,
      () => this.#run(words, describeScript(script), { ...options, stdin }),
    )
  }

  exec(argv: readonly string[], options: RunOptions = {}): Promise<CommandResult> {
    return this.#track(
      () => argv[0] ?? '',
      options,
      () => this.#run(argv, formatShellCommand(argv), options),
    )
  }

  async read(path: string): Promise<string | undefined> {
    const result = await this.#runScript(buildReadScript(path), `cat ${path}`, {
      allowFailure: true,
    })

    if (result.exit === missingFileStatus) return undefined
    if (result.exit !== 0) throw commandError(`cat ${path}`, result, this.name)

    return result.stdout
  }

  async write(files: readonly FileSpec[]): Promise<string[]> {
    if (files.length === 0) return []
    const description = `write ${files.map((file) => file.path).join(' ')}`
    const result = await this.#runScript(unpackScript, description, { stdin: packFiles(files) })
    return result.stdout.split('\n').filter(Boolean)
  }

  async upload(localPath: string, remotePath: string, options: UploadOptions = {}): Promise<void> {
    const login = await this.login()

    const copy = async (): Promise<undefined> => {
      this.#target.check?.()

      const startedMs = performance.now()
      let withinMs = stallMs
      const onProgress = (bytes: number): void => {
        withinMs = performance.now() - startedMs + stallMs
        options.onProgress?.(bytes)
      }

      const waitsFor = `the upload of ${remotePath} to ${this.name}`
      await whileWaiting({ waitsFor, withinMs: () => withinMs, isFallback: true }, () =>
        uploadOverSsh(this.argv(), login, localPath, remotePath, { ...options, onProgress }),
      )
    }

    await traceCommand(
      () => `ssh ${this.name} upload ${remotePath}`,
      () => this.#slots.use(() => this.#connection.use(copy), options.signal),
    )
  }

  async openSession(script: string, signal: AbortSignal): Promise<ScriptSession> {
    const login = await this.login()
    const open = (): Promise<ScriptSession> =>
      openSshSession({ argv: this.argv(), login, target: this.#target }, script, signal)

    return await this.#connection.use(open, { signal })
  }

  /**
   * Starts a script as root, without a deadline. The script is visible in process lists, so
   * it must not contain secrets.
   */
  async stream(
    script: string,
  ): Promise<{ child: ChildProcessWithoutNullStreams; output: AsyncGenerator<Buffer> }> {
    // A no-op command opens the shared connection.
    await this.exec(['true'])
    const { line, after } = buildStreamedCommand(script)
    const [command, ...args] = this.argv()
    const child = spawn(command, [...args, `${buildRootPrefix((await this.login()).user)}${line}`])
    traceChild(child, `ssh ${this.name} stream`)

    // Write errors are ignored: the end of the output shows that the command has exited.
    child.stdin.on('error', fallBackTo(undefined))
    await once(child, 'spawn')
    return { child, output: after(child.stdout) }
  }

  /**
   * Returns the path of a local socket that forwards connections to an address that the machine can
   * reach. There is one socket for each address while the shared connection exists. If nothing
   * listens at the address, connections to the socket are accepted and then closed.
   */
  async forward(host: string, port: number): Promise<string> {
    const path = `${this.#controlPath}-${sha256(`${host}:${port}`).slice(0, 8)}`
    const existingForward = existsSync(this.#controlPath) ? this.#forwards.get(path) : undefined
    const pendingForward = existingForward ?? this.#createForward(path, `${host}:${port}`)
    this.#forwards.set(path, pendingForward)
    pendingForward.catch((error: unknown) => {
      discardError(error)
      return this.#forwards.delete(path)
    })
    await pendingForward

    return path
  }

  async #createForward(path: string, address: string): Promise<void> {
    await this.exec(['true'])
    await rm(path, { force: true })
    await runProcess([
      'ssh',
      '-F',
      'none',
      '-O',
      'forward',
      '-o',
      `ControlPath=${this.#controlPath}`,
      '-L',
      `${path}:${address}`,
      'any',
    ])
  }

  async close(): Promise<void> {
    if (!this.#target.keepConnection) await this.disconnect()
  }

  /** Closes the shared connection, for example because the machine no longer exists. */
  async disconnect(): Promise<void> {
    await stopControlMaster(this.#controlPath)
    await Promise.all([...this.#forwards.keys()].map((path) => rm(path, { force: true })))
    this.#forwards.clear()
  }

  /** `description` appears in the trace, so it must contain only an action and paths. */
  #runScript(script: string, description: string, options: RunOptions): Promise<CommandResult> {
    const { words, stdin } = passScriptOnStdin(script, options.stdin)
    return this.#track(
      () => description,
      options,
      () => this.#run(words, description, { ...options, stdin }),
    )
  }

  /** Shows a command in the trace, and to the user if it lasts. */
  #track(
    describe: () => string,
    options: RunOptions,
    run: () => Promise<CommandResult>,
  ): Promise<CommandResult> {
    const runTraced = (): Promise<CommandResult> =>
      traceCommand(() => `ssh ${this.name} ${describe()}`, run)

    return waitForCommand(() => `"${describe()}" on ${this.name}`, options, runTraced)
  }

  #run(argv: readonly string[], description: string, options: RunOptions): Promise<CommandResult> {
    return this.#slots.use(
      () =>
        this.#connection.use(
          () => this.#runCommand(argv, description.slice(0, 200), options),
          options,
        ),
      options.signal,
    )
  }

  async #runCommand(
    argv: readonly string[],
    description: string,
    options: RunOptions,
  ): Promise<CommandResult> {
    const { timeoutMs = 60_000 } = options
    const login = await this.login()
    await waitForTurnToStart()
    this.#target.check?.()

    const { nodeAddress } = this.#target
    const command = buildRemoteCommand(
      nodeAddress === undefined ? argv : restrictToAddress(nodeAddress, argv),
      login.user,
      timeoutMs,
    )

    const wasConnected = existsSync(this.#controlPath)
    let result: CommandResult
    try {
      result = await this.#execute(command.line, { ...options, timeoutMs })
    } catch (error) {
      await this.#killRemoteCommand(command.killLine)
      if (!(error instanceof ProblemError)) throw error

      const data =
        error.problem.code === problemCodes['command-timed-out']
          ? { command: description, timeoutMs }
          : error.problem.data

      throw new ProblemError({ ...error.problem, data, machine: this.name }, { cause: error.cause })
    }

    // Drop what the login shell printed before the command started.
    const markerIndex = result.stdout.indexOf(`${command.start}\n`)
    if (markerIndex >= 0) {
      result.stdout = result.stdout.slice(markerIndex + command.start.length + 1)
    }

    // Status 255 means that ssh failed, unless the marker shows that the command itself returned
    // it.
    if (result.exit === sshFailureStatus) {
      if (!result.stderr.includes(command.mark)) {
        // ssh prints nothing if the shared connection ends under it.
        const mayHaveStarted = wasConnected || markerIndex >= 0
        const error = toSshConnectionError(login, result.stderr, description, mayHaveStarted)
        throw await withSshRepair(error, this.#target, login, result.stderr)
      }
      result.stderr = result.stderr.replace(`${command.mark}\n`, '')
    }

    const wrongHostError = findWrongHostError(login, nodeAddress, result.stderr)
    if (result.exit === 1 && wrongHostError) throw wrongHostError

    if (result.exit === 0 || options.allowFailure) return result

    throw findSudoError(login, result.stderr) ?? commandError(description, result, this.name)
  }

  /** ssh logs in if there is no shared connection, or if that accepts no further session. */
  async #execute(
    line: string,
    options: RunOptions & { timeoutMs: number },
  ): Promise<CommandResult> {
    const endMs = performance.now() + options.timeoutMs

    for (let attempt = 1; ; attempt++) {
      const timeoutMs = Math.max(1, endMs - performance.now())
      const result = await runProcess([...this.argv(), line], {
        ...options,
        name: 'ssh',
        timeoutMs,
        allowFailure: true,
      })

      const pauseMs = getLoginPauseMs(attempt)
      const isLast = attempt === maxLoginAttempts || performance.now() + pauseMs > endMs

      // A command that has started has printed its start marker.
      const failedToStart = result.exit === sshFailureStatus && result.stdout === ''
      if (isLast || !failedToStart || !isLoginThrottled(result.stderr)) return result

      await pause(pauseMs, options.signal)
    }
  }

  /**
   * Kills a command on the machine. Uses only the existing connection: without one, `timeout` on
   * the machine kills the command.
   */
  async #killRemoteCommand(killLine: string): Promise<void> {
    if (!existsSync(this.#controlPath)) return

    const options = { name: 'ssh', timeoutMs: 3000, allowFailure: true }
    await traceCommand(
      () => `ssh ${this.name} kill`,
      () => runProcess([...buildMasterOnlyArgv(this.#controlPath), killLine], options),
    ).catch(fallBackTo(undefined))
  }
}
