import { mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, expect } from 'vitest'
import { stringify } from 'yaml'
import { buildNsenterPrefix } from '../../../src/lab/network.js'
import { labPaths } from '../../../src/lab/paths.js'
import type { CheckResult } from '../../../src/model/check.js'
import type { Role } from '../../../src/model/cluster.js'
import type { Event } from '../../../src/model/event.js'
import { kubectlCommand, sshCommand } from './direct.js'
import { etcdWarnings } from './etcd-warnings.js'
import { labState } from './lab-state.js'
import { type CommandExit, quorate, type RunOptions, spawnCommand } from './quorate.js'
import { findLabLeftovers } from './traces.js'

export const machine = (name: string, lastOctet: number, roles: Role[]) => ({
  name,
  address: `10.99.0.${lastOctet}`,
  roles,
})

export const started =
  (step: string) =>
  (event: Event): boolean =>
    event.type === 'step.started' && event.step.startsWith(step)

/**
 * In `certs rotate-ca`, the new CA signs the certificates of the first control plane, but not yet
 * those of the others.
 */
export const whenNewCaSigns = (): ((event: Event) => boolean) => {
  let phase = ''
  return (event) => {
    if (event.type === 'note' && event.text.startsWith('phase')) phase = event.text
    return (
      phase.startsWith('phase 2') &&
      event.type === 'step.done' &&
      event.step.startsWith('control-plane/start') &&
      event.changed
    )
  }
}

/**
 * Hosts that are lab machines have the kernel of this computer, and preflight refuses them if that
 * cannot enforce NetworkPolicies. The virtual machines test the enforcement.
 */
export const onLabKernel = (spec: Record<string, unknown>) => ({
  ...spec,
  addons: { networkPolicies: false, ...(spec.addons as object | undefined) },
})

export const ids = (checks: readonly CheckResult[]): string[] => checks.map((check) => check.id)

const expectSuccess = (
  args: readonly string[],
  result: CommandExit,
  state: string,
): CommandExit => {
  const output = `${args.join(' ')}\n${result.out}\n${result.err}`
  expect(
    result.exit,
    result.exit !== 0 && output.includes('etcd') ? `${output}\n${etcdWarnings(state)}` : output,
  ).toBe(0)

  return result
}

/**
 * Functions for a test file that runs quorate on clusters with these names. At the end of the file,
 * even after a failure, they are removed in this order. Names must be unique among all test files,
 * because these run at the same time.
 */
export const clusters = (...names: string[]) => {
  const { root: state, clean } = labState(...names)
  const cwd = mkdtempSync(join(state, 'files-'))
  const run = (args: readonly string[], options: Partial<RunOptions> = {}): Promise<CommandExit> =>
    quorate(args, { state, cwd, ...options }).ended

  const ok = async (
    args: readonly string[],
    options: Partial<RunOptions> = {},
  ): Promise<CommandExit> => expectSuccess(args, await run(args, options), state)

  const runDirectly = async (
    command: readonly string[],
    args: readonly string[],
  ): Promise<CommandExit> =>
    expectSuccess(args, await spawnCommand([...command, ...args], { state, cwd }).ended, state)

  afterAll(async () => {
    for (const name of names) await run(['down', name])
    await clean()
  })

  /**
   * A second `up` must have nothing to do. If it did something, its progress is part of the error.
   */
  const settled = async (path: string): Promise<void> => {
    const { out, err } = await ok(['up', path, '-o', 'json'])
    expect(JSON.parse(out), err).toMatchObject({ alreadyUp: true, changed: 0, changes: [] })
  }

  /** Sends a signal to a command when an event matches. Fails if the command exits first. */
  const killedAt = async (
    args: readonly string[],
    matches: (event: Event) => boolean,
    signal: NodeJS.Signals = 'SIGKILL',
  ) => {
    let hasMatched = false
    const result = await run([...args, '-o', 'events'], {
      onEvent: (event, { pid }) => {
        if (hasMatched || !matches(event)) return
        hasMatched = true
        process.kill(pid, signal)
      },
    })

    expect(hasMatched, result.out.slice(-2000) + result.err).toBe(true)

    return result
  }

  return {
    state,
    cwd,
    run,
    ok,
    settled,
    killedAt,
    /** Writes a cluster file to the directory of this test. */
    write: (name: string, text: string): string => {
      const path = join(cwd, `${name}.yaml`)
      writeFileSync(path, text)
      return path
    },
    /** Writes a cluster file with this spec. The rest of the file is the same for all clusters. */
    file: (name: string, spec: Record<string, unknown>, fileName = name): string => {
      const path = join(cwd, `${fileName}.yaml`)
      const fullSpec = {
        endpoint: { address: '10.99.0.10' },
        ...(spec.ssh ? onLabKernel(spec) : spec),
      }
      writeFileSync(
        path,
        stringify({
          apiVersion: 'quorate.dev/v1alpha1',
          kind: 'Cluster',
          metadata: { name },
          spec: fullSpec,
        }),
      )

      return path
    },
    /**
     * Runs `up` twice. The second run must have nothing to do. Returns the checks, which all pass.
     */
    upTwice: async (path: string): Promise<CheckResult[]> => {
      const { checks } = JSON.parse((await ok(['up', path, '-o', 'json'])).out) as {
        checks: CheckResult[]
      }
      expect(checks.filter((check) => check.verdict !== 'True')).toEqual([])

      await settled(path)
      return checks
    },
    kubectl: async (path: string, ...args: string[]): Promise<CommandExit> =>
      runDirectly(await kubectlCommand(state, path), args),
    ssh: async (path: string, name: string, script: string): Promise<string> =>
      (await runDirectly(await sshCommand(state, path, name), [script])).out,
    /** Runs a local command in the network of the first cluster. */
    inNetwork: (argv: readonly string[]): Promise<CommandExit> =>
      spawnCommand(argv, { state, cwd, prefix: buildNsenterPrefix(labPaths(state, names[0])) })
        .ended,
    down: async (name: string): Promise<void> => {
      await ok(['down', name])
      expect(findLabLeftovers(name, state)).toEqual([])
    },
  }
}
