// Runs commands over an existing OpenSSH ControlMaster connection, without starting `ssh` for each.

import { connect, type Socket } from 'node:net'
import { constants } from 'node:os'
import { problemError } from '../model/problem.js'
import type { CommandResult, RunOptions } from './machine.js'
import type { OutputBuffer } from './output.js'
import { type Channel, createChannel } from './ssh-channel.js'
import {
  encodeSshString,
  encodeUint32,
  mux,
  type SshMessageReader,
  splitMessages,
  ssh,
} from './ssh-messages.js'

/**
 * Number of bytes that a machine may send before the window is extended, and size of a packet: the
 * same as in OpenSSH (channels.h).
 */
const windowBytes = 2 * 1024 * 1024
const maxPacketBytes = 32 * 1024

const handshakeTimeoutMs = 2000

/** Nothing was started on the machine, so the caller may retry with an `ssh` process. */
export class NotStarted extends Error {
  override readonly name = 'NotStarted'
}

/** The connection was lost during a command, whose result is unknown. */
export class ConnectionLost extends Error {
  override readonly name = 'ConnectionLost'
}

/**
 * Client of a running OpenSSH master process that shares its connection. OpenSSH does the login and
 * the encryption; this class uses its control socket in "proxy mode" (PROTOCOL.mux, section 9). So
 * a command needs no new process on this computer. Starting `ssh` for each command would take 15 ms
 * of CPU time and block the event loop while Node forks.
 */
export class SharedConnection {
  readonly #socket: Socket
  readonly #channels = new Map<number, Channel>()
  #received: Buffer = Buffer.alloc(0)
  #nextChannelId = 0
  #handshake: { done: () => void; fail: (reason: Error) => void } | undefined
  #inProxyMode = false
  #closeReason: Error | undefined

  /** Throws NotStarted if there is no master at that path, or if it does not support proxy mode. */
  static async open(path: string): Promise<SharedConnection> {
    const socket = connect(path)
    const connection = new SharedConnection(socket)
    const timer = setTimeout(
      () => socket.destroy(new NotStarted('the master does not respond')),
      handshakeTimeoutMs,
    )

    try {
      await new Promise<void>((done, fail) => {
        connection.#handshake = { done, fail }
      })
    } catch (error) {
      socket.destroy()
      throw error
    } finally {
      clearTimeout(timer)
    }

    socket.unref()
    return connection
  }

  private constructor(socket: Socket) {
    this.#socket = socket
    let reason = 'the shared connection was closed'
    socket.on('connect', () => {
      this.#sendMux(mux.hello, encodeUint32(mux.version))
      this.#sendMux(mux.proxyRequest, encodeUint32(0))
    })
    socket.on('data', (chunk: Buffer) => this.#receive(chunk))
    socket.on('error', (error) => {
      reason = error.message
    })

    socket.on('close', () => this.#handleConnectionLoss(new ConnectionLost(reason)))
  }

  get isOpen(): boolean {
    return this.#closeReason === undefined
  }

  close(): void {
    this.#socket.destroy()
  }

  /**
   * Runs a line in the login shell of the machine, like `ssh HOST LINE`. An exit status other than
   * 0 is a result. Throws NotStarted, ConnectionLost, command-timed-out at the deadline, and the
   * signal's reason; after the last two, the command continues on the machine.
   */
  exec(line: string, options: Omit<RunOptions, 'allowFailure'> = {}): Promise<CommandResult> {
    const { timeoutMs = 60_000, signal } = options
    const startedMs = performance.now()
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted()
      if (this.#closeReason) throw new NotStarted(this.#closeReason.message)

      const id = this.#nextChannelId++

      const end: Channel['end'] = (outcome) => {
        clearTimeout(timer)
        signal?.removeEventListener('abort', onAbort)
        this.#channels.delete(id)
        if (this.#channels.size === 0) this.#socket.unref()
        channel.lines?.end()

        if ('error' in outcome) {
          reject(outcome.error)
        } else {
          resolve({
            exit: outcome.exit,
            stdout: channel.stdout.text(),
            stderr: channel.stderr.text(),
            ms: performance.now() - startedMs,
          })
        }
      }

      const onAbort = (): void => this.#abandon(channel, signal?.reason)
      const onTimeout = (): void => {
        const command = line.slice(0, 300)
        this.#abandon(channel, problemError('command-timed-out', { command, timeoutMs }))
      }
      const timer = setTimeout(onTimeout, timeoutMs)

      signal?.addEventListener('abort', onAbort, { once: true })
      const channel = createChannel(line, options, end)
      this.#channels.set(id, channel)
      this.#socket.ref()
      this.#send(
        ssh.open,
        encodeSshString('session'),
        encodeUint32(id),
        encodeUint32(windowBytes),
        encodeUint32(maxPacketBytes),
      )
    })
  }

  #sendMux(type: number, ...fields: Buffer[]): void {
    this.#socket.write(encodeSshString(Buffer.concat([encodeUint32(type), ...fields])))
  }

  #send(type: number, ...fields: Buffer[]): void {
    const noPadding = 0
    this.#socket.write(encodeSshString(Buffer.concat([Buffer.from([noPadding, type]), ...fields])))
  }

  /**
   * Stops waiting for a command. A channel that is not open yet cannot be closed: it is closed when
   * it opens (#handleOpenConfirmation).
   */
  #abandon(channel: Channel, reason: unknown): void {
    if (channel.remoteId !== undefined) this.#send(ssh.close, encodeUint32(channel.remoteId))
    channel.end({ error: reason })
  }

  #handleConnectionLoss(reason: Error): void {
    this.#closeReason = reason
    this.#handshake?.fail(new NotStarted(reason.message))
    for (const channel of [...this.#channels.values()]) {
      channel.end({
        error: channel.remoteId === undefined ? new NotStarted(reason.message) : reason,
      })
    }
  }

  #receive(chunk: Buffer): void {
    try {
      const { messages, rest } = splitMessages(
        this.#received.length === 0 ? chunk : Buffer.concat([this.#received, chunk]),
      )
      this.#received = rest
      for (const message of messages) {
        if (this.#inProxyMode) this.#handleMessage(message)
        else this.#handleHandshake(message)
      }
    } catch (error) {
      // The messages are not from a supported version of OpenSSH.
      this.#socket.destroy(error instanceof Error ? error : new Error(String(error)))
    }
  }

  #handleHandshake(message: SshMessageReader): void {
    const type = message.uint32()
    if (type === mux.hello) {
      const version = message.uint32()
      if (version !== mux.version) throw new Error(`the master uses version ${version}`)
    } else if (type === mux.proxyReply) {
      this.#inProxyMode = true
      this.#handshake?.done()
      this.#handshake = undefined
    } else {
      throw new Error('the master has no proxy mode')
    }
  }

  #handleMessage(message: SshMessageReader): void {
    message.byte() // padding length
    const type = message.byte()
    if (type < ssh.openConfirmation || type > ssh.failure) return

    const id = message.uint32()
    const channel = this.#channels.get(id)
    if (type === ssh.openConfirmation) {
      this.#handleOpenConfirmation(channel, message)
      return
    }

    // Messages can still arrive for a command that is no longer awaited.
    if (channel !== undefined) this.#handleChannelMessage(channel, type, message)
  }

  #handleChannelMessage(channel: Channel, type: number, message: SshMessageReader): void {
    switch (type) {
      case ssh.openFailure:
        channel.end({ error: new NotStarted('the machine refused to open another session') })
        break
      case ssh.failure:
        this.#abandon(channel, new NotStarted('the machine refused to start the command'))
        break
      case ssh.windowAdjust:
        channel.remoteWindow += message.uint32()
        this.#sendStdin(channel)
        break
      case ssh.data:
        this.#storeOutput(channel, message.string(), channel.stdout)
        break
      case ssh.extendedData: {
        message.uint32() // data type code
        const text = message.string()
        channel.lines?.push(text)
        this.#storeOutput(channel, text, channel.stderr)
        break
      }
      case ssh.request:
        this.#handleChannelRequest(channel, message)
        break
      case ssh.close:
        this.#send(ssh.close, encodeUint32(channel.remoteId ?? 0))
        channel.end(
          channel.exit === undefined
            ? { error: new ConnectionLost('the session ended without a status') }
            : { exit: channel.exit },
        )
        break
    }
  }

  #handleChannelRequest(channel: Channel, message: SshMessageReader): void {
    const requestType = message.string().toString()
    message.byte() // want reply

    if (requestType === 'exit-status') {
      channel.exit = message.uint32()
    } else if (requestType === 'exit-signal') {
      channel.exit = 128 + (constants.signals[`SIG${message.string()}` as NodeJS.Signals] ?? 0)
    }
  }

  #handleOpenConfirmation(channel: Channel | undefined, message: SshMessageReader): void {
    const remoteId = message.uint32()
    if (channel === undefined) {
      this.#send(ssh.close, encodeUint32(remoteId))
      return
    }

    channel.remoteId = remoteId
    channel.remoteWindow = message.uint32()
    channel.maxPacketBytes = Math.min(message.uint32(), maxPacketBytes)

    const wantReply = 1
    this.#send(
      ssh.request,
      encodeUint32(remoteId),
      encodeSshString('exec'),
      Buffer.from([wantReply]),
      encodeSshString(channel.line),
    )

    this.#sendStdin(channel)
  }

  #sendStdin(channel: Channel): void {
    if (channel.remoteId === undefined || channel.sentEof) return

    while (channel.stdin.length > 0 && channel.remoteWindow > 0) {
      const size = Math.min(channel.stdin.length, channel.remoteWindow, channel.maxPacketBytes)
      this.#send(
        ssh.data,
        encodeUint32(channel.remoteId),
        encodeSshString(channel.stdin.subarray(0, size)),
      )
      channel.stdin = channel.stdin.subarray(size)
      channel.remoteWindow -= size
    }

    if (channel.stdin.length > 0) return

    channel.sentEof = true
    this.#send(ssh.eof, encodeUint32(channel.remoteId))
  }

  #storeOutput(channel: Channel, bytes: Buffer, output: OutputBuffer): void {
    // Copied, because the bytes are part of a larger buffer that would stay in memory with them.
    output.push(Buffer.from(bytes))
    channel.receivedBytes += bytes.length
    if (channel.receivedBytes < windowBytes / 2 || channel.remoteId === undefined) return

    this.#send(
      ssh.windowAdjust,
      encodeUint32(channel.remoteId),
      encodeUint32(channel.receivedBytes),
    )
    channel.receivedBytes = 0
  }
}
