import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import type { CommandSpec, FlagSpec } from '../../src/cli/command.js'
import { lockFlags, parseLockFlags } from '../../src/cli/elect-flags.js'
import type { Loaders } from '../../src/cli/load.js'
import { runCli } from '../../src/cli/run.js'
import { commands } from '../../src/cli/table.js'
import { flagKey, longFlag, takesValue } from '../../src/cli/usage.js'
import { demo } from '../support/demo.js'
import { sampleChecks, sampleObserved } from './support/sample.js'
import { recorder } from './support/terminal.js'

/**
 * Each flag of each command must change what the command does: the functions that it calls, its
 * output, or its exit status.
 */

/**
 * Stands for every result of every function: it has all properties and methods, is an empty list,
 * and is printed as `x`.
 */
const anything: unknown = new Proxy(() => undefined, {
  apply: () => anything,
  get: (_, name) => {
    if (name === 'then') return undefined
    if (name === Symbol.iterator) return [][Symbol.iterator]
    if (name === Symbol.toPrimitive) return () => 'x'
    if (name === 'toJSON' || name === 'toString') return () => 'x'

    return anything
  },
})

/** Results of functions whose callers calculate with them. */
const results: Record<string, unknown> = {
  checkCis: { summary: {}, controls: [] },
  planFaults: { cluster: demo, lab: false, plan: { steps: [], leftOut: [], risks: [] } },
  initText: 'kind: Cluster',
  planUpgrade: {
    from: 'v1.36.3',
    to: 'v1.37.3',
    continues: false,
    plan: { v: 1, cluster: 'demo', stages: [], steps: [], batches: [] },
  },
  listSetAside: {
    volumes: [{ name: 'given', claim: 'shop/data', machine: 'w-1', path: '/v' }],
    cluster: 'demo',
    items: [
      { machine: 'w-1', path: '/a', kind: 'files', sizeBytes: 1, since: '2026-12-24T10:00:00Z' },
    ],
    unknown: [],
  },
  status: { cluster: demo, observed: sampleObserved(), checks: sampleChecks },
  plan: {
    cluster: demo,
    plan: {
      v: 1,
      cluster: 'demo',
      stages: [{ id: 'machines', title: 'Machines' }],
      steps: [
        {
          id: 'a',
          stage: 'machines',
          title: 'a',
          needs: [],
          lane: 'any',
          risk: 'none',
          state: 'todo',
          reason: 'missing',
        },
      ],
      batches: [],
    },
  },
}

/** All functions of a module, which only record their calls. */
const createRecordingModule = (calls: string[]): never =>
  new Proxy(
    {},
    {
      get: (_, name) => {
        if (name === 'then') return undefined

        return (...args: unknown[]) => {
          calls.push(`${String(name)} ${JSON.stringify(args)}`)
          return results[String(name)] ?? anything
        }
      },
    },
  ) as never

const pickFlagValue = ({ choices, kind, default: defaultValue }: FlagSpec): string => {
  if (choices) {
    return choices.includes('json')
      ? 'json'
      : (choices.find((choice) => choice !== defaultValue) as string)
  }

  return kind === 'seconds' ? '0.02' : kind === 'count' ? '5' : 'given'
}

const cwd = mkdtempSync(join(tmpdir(), 'quorate-flags-'))
// For doctor, whose argument must exist.
writeFileSync(join(cwd, 'x'), '')

writeFileSync(
  join(cwd, 'lb.cfg'),
  'listen given\n  bind :1\n  clitimeout 1h\n  server a 192.0.2.1:1\n',
)

afterAll(() => rmSync(cwd, { recursive: true }))

/** Different in each run. */
const runId = /\d{8}-\d{6}-[0-9a-f]{4}/g
const reportTime = /\d{8}T\d{6}Z/g

/** Runs a command. With --watch, it repeats until it is interrupted. */
const traceCommand = async (spec: CommandSpec, flags: readonly string[]): Promise<string> => {
  const [out, err] = [recorder(), recorder()]
  const calls: string[] = []
  const module = async (): Promise<never> => createRecordingModule(calls)
  const positionals = (spec.arguments ?? [])
    .filter((argument) => argument.required)
    .map((argument) => argument.choices?.[0] ?? 'x')
  const load: Loaders = { operations: module, config: module, bundle: module, watch: module }
  const stop = new AbortController()

  // This timer starts with the first pause of --watch. Timers run in the order of their deadlines,
  // however late.
  const write = (text: string) => {
    if (flags.includes('--watch')) queueMicrotask(() => setTimeout(() => stop.abort(), 150))
    return out.write(text)
  }

  const host = {
    out: { ...out, write },
    err,
    env: { QUORATE_FILE: 'f.yaml' },
    cwd,
    signal: stop.signal,
    nowMs: () => 0,
    load,
  }

  const status = await runCli([...spec.path.split(' '), ...flags, ...positionals], host)
  return [`status ${status}`, ...calls, out.text(), err.text()]
    .join('\n')
    .replace(runId, 'RUN')
    .replace(reportTime, 'TIME')
}

/** Flags that work only together with others. */
const companionFlags: Record<string, readonly string[]> = {
  'adopt --name': ['--observe'],
  'doctor --ssh': ['x'],
  'doctor --ignore': ['x'],
  'doctor --api-backend': ['lb.cfg'],
  'doctor --diff': ['x'],
  'doctor --fail-on': ['lb.cfg'],
  'doctor --output': ['x'],
  'doctor --context': ['--kubeconfig', 'x'],
  'doctor --topology-key': ['--kubeconfig', 'x'],
  'doctor --identity': ['--ssh', 'x'],
  'doctor --known-hosts': ['--ssh', 'x'],
  'doctor --jump': ['--ssh', 'x'],
  'etcd alarms --dry-run': ['--disarm'],
  'init --force': ['--file', 'existing.yaml'],
  'status --interval': ['--watch'],
  'check --interval': ['--watch'],
  'kubeconfig --group': ['--user', 'alice'],
  'kubeconfig --ttl': ['--user', 'alice'],
  'machine reboot --dry-run': ['--all'],
  'machine reboot --probe': ['--all'],
  'machine reboot --force': ['--all'],
  'machine reboot --accept-loss': ['--all'],
  'machine reboot --output': ['--all'],
  'set-aside prune --output': ['--yes', 'demo'],
}

/** These connect to a lock store. test/elect/ runs them as processes. */
const elections = ['elect', 'elect-status']
/** These run until they are stopped. test/dashboard/commands.test.ts tests their flags. */
const servers = ['exporter', 'dashboard']

const specs = commands.filter(
  (command) => command.flags?.length && ![...elections, ...servers].includes(command.path),
)

describe.each(specs.map((spec) => ({ name: spec.path, spec })))(
  'quorate $name',
  ({ name: path, spec }) => {
    it.each((spec.flags ?? []).map((flag) => ({ name: longFlag(flag), flag })))(
      '$name has an effect',
      async ({ name, flag }) => {
        const companions = companionFlags[`${path} ${name}`] ?? []
        const withFlag = [...companions, name, ...(takesValue(flag) ? [pickFlagValue(flag)] : [])]
        const firstTrace = await traceCommand(spec, companions)

        // With `init`, the second run finds the file of the first.
        const traceWithoutFlag = await traceCommand(spec, companions)
        if (!companions.includes('--file')) expect(traceWithoutFlag).toBe(firstTrace)
        expect(await traceCommand(spec, withFlag)).not.toBe(traceWithoutFlag)
      },
    )
  },
)

it.each(lockFlags.map((flag) => ({ name: longFlag(flag), key: flagKey(flag) })))(
  '$name selects the lock of an election',
  ({ key }) => {
    expect(Object.values(parseLockFlags({ lock: 'web', [key]: 'given' }))).toContain('given')
  },
)
