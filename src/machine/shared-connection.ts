import { connect, type Socket } from 'node:net'
import { constants } from 'node:os'
import { problemError } from '../model/problem.js'
import type { CommandResult, RunOptions } from './machine.js'
import type { Kept } from './output.js'
import { type Channel, newChannel } from './ssh-channel.js'
import { type Fields, mux, splitMessages, ssh, string, uint32 } from './ssh-messages.js'

/**
 * Number of bytes that a machine may send before the window is extended, and size of a packet: the
 * same as in OpenSSH (channels.h).
 */
const window = 2 * 1024 * 1024
const largestPiece = 32 * 1024

const greetingMs = 2000

/** Nothing was started on the machine, so the caller may try another way. */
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
  #next = 0
  #greeted: { done: () => void; fail: (why: Error) => void } | undefined
  #proxied = false
  #over: Error | undefined

  /** Throws NotStarted if there is no master at that path, or if it does not support proxy mode. */
  static async open(path: string): Promise<SharedConnection> {
    const socket = connect(path)
    const connection = new SharedConnection(socket)
    const timer = setTimeout(
      () => socket.destroy(new NotStarted('the master does not answer')),
      greetingMs,
    )

    try {
      await new Promise<void>((done, fail) => {
        connection.#greeted = { done, fail }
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
    let why = 'the shared connection was closed'
    socket.on('connect', () => {
      this.#sendMux(mux.hello, uint32(mux.version))
      this.#sendMux(mux.askProxy, uint32(0))
    })
    socket.on('data', (chunk: Buffer) => this.#receive(chunk))
    socket.on('error', (error) => {
      why = error.message
    })

    socket.on('close', () => this.#lost(new ConnectionLost(why)))
  }

  get isOpen(): boolean {
    return this.#over === undefined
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
      if (this.#over) throw new NotStarted(this.#over.message)

      const id = this.#next++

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

      const onAbort = (): void => this.#giveUp(channel, signal?.reason)
      const timer = setTimeout(
        () =>
          this.#giveUp(
            channel,
            problemError('command-timed-out', { command: line.slice(0, 300), timeoutMs }),
          ),
        timeoutMs,
      )

      signal?.addEventListener('abort', onAbort, { once: true })
      const channel = newChannel(line, options, end)
      this.#channels.set(id, channel)
      this.#socket.ref()
      this.#send(ssh.open, string('session'), uint32(id), uint32(window), uint32(largestPiece))
    })
  }

  #sendMux(type: number, ...fields: Buffer[]): void {
    this.#socket.write(string(Buffer.concat([uint32(type), ...fields])))
  }

  #send(type: number, ...fields: Buffer[]): void {
    const noPadding = 0
    this.#socket.write(string(Buffer.concat([Buffer.from([noPadding, type]), ...fields])))
  }

  /**
   * Ends the wait for a command. A channel that is not open yet cannot be closed: it is closed when
   * it opens (#confirmed).
   */
  #giveUp(channel: Channel, why: unknown): void {
    if (channel.peer !== undefined) this.#send(ssh.close, uint32(channel.peer))
    channel.end({ error: why })
  }

  #lost(why: Error): void {
    this.#over = why
    this.#greeted?.fail(new NotStarted(why.message))
    for (const channel of [...this.#channels.values()]) {
      channel.end({ error: channel.peer === undefined ? new NotStarted(why.message) : why })
    }
  }

  #receive(chunk: Buffer): void {
    try {
      const { messages, rest } = splitMessages(
        this.#received.length === 0 ? chunk : Buffer.concat([this.#received, chunk]),
      )
      this.#received = rest
      for (const message of messages) {
        if (this.#proxied) this.#handle(message)
        else this.#greet(message)
      }
    } catch (error) {
      // The messages are not from a supported version of OpenSSH.
      this.#socket.destroy(error instanceof Error ? error : new Error(String(error)))
    }
  }

  #greet(message: Fields): void {
    const type = message.uint32()
    if (type === mux.hello) {
      const version = message.uint32()
      if (version !== mux.version) throw new Error(`the master uses version ${version}`)
    } else if (type === mux.isProxy) {
      this.#proxied = true
      this.#greeted?.done()
      this.#greeted = undefined
    } else {
      throw new Error('the master has no proxy mode')
    }
  }

  #handle(message: Fields): void {
    message.byte()
    const type = message.byte()
    if (type < ssh.openConfirmation || type > ssh.failure) return

    const id = message.uint32()
    const channel = this.#channels.get(id)
    if (type === ssh.openConfirmation) {
      this.#confirmed(channel, message)
    }
    // Remaining messages for a command that is no longer awaited.
    else if (channel === undefined) {
      return
    } else if (type === ssh.openFailure) {
      channel.end({ error: new NotStarted('the machine opens no further session') })
    } else if (type === ssh.failure) {
      this.#giveUp(channel, new NotStarted('the machine starts no command'))
    } else if (type === ssh.windowAdjust) {
      channel.room += message.uint32()
      this.#feed(channel)
    } else if (type === ssh.data) {
      this.#take(channel, message.string(), channel.stdout)
    } else if (type === ssh.extendedData) {
      message.uint32()
      const text = message.string()
      channel.lines?.push(text)
      this.#take(channel, text, channel.stderr)
    } else if (type === ssh.request) {
      const what = message.string().toString()
      message.byte()
      if (what === 'exit-status') {
        channel.exit = message.uint32()
      } else if (what === 'exit-signal') {
        channel.exit = 128 + (constants.signals[`SIG${message.string()}` as NodeJS.Signals] ?? 0)
      }
    } else if (type === ssh.close) {
      this.#send(ssh.close, uint32(channel.peer ?? 0))
      channel.end(
        channel.exit === undefined
          ? { error: new ConnectionLost('the session ended without a status') }
          : { exit: channel.exit },
      )
    }
  }

  #confirmed(channel: Channel | undefined, message: Fields): void {
    const peer = message.uint32()
    if (channel === undefined) {
      this.#send(ssh.close, uint32(peer))
      return
    }

    channel.peer = peer
    channel.room = message.uint32()
    channel.piece = Math.min(message.uint32(), largestPiece)

    const wantReply = 1
    this.#send(
      ssh.request,
      uint32(peer),
      string('exec'),
      Buffer.from([wantReply]),
      string(channel.line),
    )

    this.#feed(channel)
  }

  #feed(channel: Channel): void {
    if (channel.peer === undefined || channel.sentEof) return

    while (channel.stdin.length > 0 && channel.room > 0) {
      const size = Math.min(channel.stdin.length, channel.room, channel.piece)
      this.#send(ssh.data, uint32(channel.peer), string(channel.stdin.subarray(0, size)))
      channel.stdin = channel.stdin.subarray(size)
      channel.room -= size
    }

    if (channel.stdin.length > 0) return

    channel.sentEof = true
    this.#send(ssh.eof, uint32(channel.peer))
  }

  #take(channel: Channel, bytes: Buffer, into: Kept): void {
    // Copied, because the bytes are part of a larger buffer that would stay in memory with them.
    into.push(Buffer.from(bytes))
    channel.taken += bytes.length
    if (channel.taken < window / 2 || channel.peer === undefined) return

    this.#send(ssh.windowAdjust, uint32(channel.peer), uint32(channel.taken))
    channel.taken = 0
  }
}
