import type { Duplex } from 'node:stream'
import { sha256 } from '../../src/base/sha256.js'
import type { Fleet } from '../../src/machine/fleet.js'
import type { CommandResult, Machine, RunOptions } from '../../src/machine/machine.js'
import { formatShellCommand } from '../../src/machine/process.js'
import type { FileSpec } from '../../src/model/managed-file.js'
import { problemError } from '../../src/model/problem.js'

/** Returns the result of a script on a fake machine. Undefined = "exit 0, no output". */
export type Responder = (
  script: string,
  machine: FakeMachine,
  options: RunOptions,
) => Partial<CommandResult> | undefined

/**
 * A machine in memory, to plan many machines and to test decisions. It stores files and returns
 * configured results for scripts.
 */
export class FakeMachine implements Machine {
  readonly files = new Map<string, { content: Buffer; mode: number }>()
  readonly scripts: string[] = []

  constructor(
    readonly name: string,
    readonly address: string,
    private readonly respond: Responder = () => undefined,
  ) {}

  async sh(script: string, options: RunOptions = {}): Promise<CommandResult> {
    options.signal?.throwIfAborted()
    this.scripts.push(script)

    const result = {
      exit: 0,
      stdout: '',
      stderr: '',
      ms: 0,
      ...this.respond(script, this, options),
    }

    if (result.exit !== 0 && !options.allowFailure) {
      throw problemError(
        'command-failed',
        { command: script.slice(0, 200), exit: result.exit, stderr: result.stderr },
        { machine: this.name },
      )
    }

    return result
  }

  exec(argv: readonly string[], options: RunOptions = {}): Promise<CommandResult> {
    return this.sh(formatShellCommand(argv), options)
  }

  async read(path: string): Promise<string | undefined> {
    return this.files.get(path)?.content.toString('utf8')
  }

  async write(files: readonly FileSpec[]): Promise<string[]> {
    const changed: string[] = []
    for (const file of files) {
      const content = Buffer.from(file.content as string)
      const mode = file.mode ?? 0o644
      const existing = this.files.get(file.path)
      if (existing?.content.equals(content) && existing.mode === mode) continue

      this.files.set(file.path, { content, mode })
      changed.push(file.path)
    }

    return changed
  }

  async upload(): Promise<void> {}
  async close(): Promise<void> {}

  /** sha256 by path, in the format of the machine facts. */
  digests(): Record<string, string> {
    return Object.fromEntries([...this.files].map(([path, file]) => [path, sha256(file.content)]))
  }
}

/** A fleet of fake machines. Connections always fail. */
export const fakeFleet = (
  machines: readonly { name: string; address: string }[],
  respond?: Responder,
): Fleet & { fakes: Map<string, FakeMachine> } => {
  const fakes = new Map(
    machines.map((machine) => [
      machine.name,
      new FakeMachine(machine.name, machine.address, respond),
    ]),
  )

  return {
    fakes,
    isLab: true,
    machine: (name) => {
      const machine = fakes.get(name)
      if (!machine) {
        throw problemError('unknown-machine', {
          machine: name,
          names: [...fakes.keys()].slice(0, 9).join(', '),
        })
      }

      return machine
    },
    dial: async (host, port): Promise<Duplex> => {
      throw problemError('machine-port-unreachable', {
        host,
        port,
        reason: 'fake machines accept no connections',
      })
    },
    close: async () => {},
  }
}
