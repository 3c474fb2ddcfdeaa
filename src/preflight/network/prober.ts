// Sends probes between hosts with guest/preflight/packets.pl. Receivers report over SSH, so a
// result depends neither on responses nor on ICMP.

import { randomBytes } from 'node:crypto'
import { setMaxListeners } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { groupBy } from '../../base/group-by.js'
import { fallBackTo } from '../../base/trace.js'
import { whileWaiting } from '../../base/waiting.js'
import type { Fleet } from '../../machine/fleet.js'
import type { CommandResult, RunOptions } from '../../machine/machine.js'
import { formatShellCommand } from '../../machine/process.js'
import type { MachineSpec } from '../../model/cluster.js'
import { guestFile } from '../../package.js'
import type { Packet, Path, Probe } from './probes.js'

/** The interface that has a machine's address. */
export interface HostInterface {
  name: string
  mtu: number
  forwards: boolean
  /** By destination. `isDirect`: without a router. */
  routes: ReadonlyMap<string, { isDirect: boolean; interfaceName: string }>
}

/** `lost`: a control has arrived again and again, and no test. */
export type Outcome = 'arrived' | 'lost' | 'unknown'

export interface Prober {
  /** By machine name. Lacks the hosts that cannot run the test. */
  interfaces: ReadonlyMap<string, HostInterface>
  send: (probes: readonly Probe[]) => Promise<Outcome[]>
}

interface Session {
  fleet: Fleet
  token: string
  signal: AbortSignal
  interfaces: Map<string, HostInterface>
  /** The index is a packet's ID. */
  tallies: Tally[]
}

interface Tally {
  /** The input of the script. */
  line: string
  receiver: string
  arrivals: number
  /** The sender's own firewall or kernel has refused it, which says nothing about the network. */
  isUnsent: boolean
}

interface Attempt extends Path {
  pairs: { test: Tally; control: Tally }[]
}

/** The lifetime of the script. */
const timeoutMs = 60_000
const smallPacketBytes = 100
const copiesPerRound = 4
const maxRounds = 8
const roundMs = 250
const pollMs = 10

/** Random loss of any rate spares this many controls and no test less than once in 65,536 times. */
const conclusiveControls = 16

const runScript = (
  { fleet, token, signal }: Session,
  { name, address }: MachineSpec,
  [mode, ...args]: [string, ...string[]],
  options: RunOptions,
): Promise<CommandResult | undefined> => {
  const path = 'preflight/packets.pl'
  const command = formatShellCommand(['perl', '-e', guestFile(path), mode, address, token, ...args])

  return fleet
    .machine(name)
    .sh(`# guest/${path}\nexec ${command}\n`, { timeoutMs, signal, ...options })
    .catch(fallBackTo(undefined))
}

const listen = (
  session: Session,
  machine: MachineSpec,
  targets: readonly string[],
): { ready: Promise<unknown>; exited: Promise<unknown> } => {
  const routes = new Map<string, { isDirect: boolean; interfaceName: string }>()
  let onReady = (): void => {}
  const listening = new Promise<void>((resolve) => {
    onReady = resolve
  })

  const onLine = (line: string): void => {
    const [keyword, ...values] = line.split(' ')

    if (keyword === 'route') {
      const [target = '', kind, interfaceName = ''] = values
      routes.set(target, { isDirect: kind === 'direct', interfaceName })
    } else if (keyword === 'listening') {
      const [name = '', mtu, forwarding] = values
      const forwards = forwarding !== '0'
      session.interfaces.set(machine.name, { name, mtu: Number(mtu), forwards, routes })
      onReady()
    } else if (keyword === 'received') {
      const tally = session.tallies[Number(values[0])]
      if (tally?.receiver === machine.name) tally.arrivals++
    }
  }

  const exited = runScript(session, machine, ['listen', ...targets], { onLine })
  return { ready: Promise.race([listening, exited]), exited }
}

const addTally = ({ tallies }: Session, { from, to }: Path, packet: Packet): Tally => {
  const { source = from.address, destination = to.address } = packet
  const { kind, port, bytes = smallPacketBytes, ttl = 64 } = packet
  const state = packet.isDamaged ? 'damaged' : 'valid'
  const fields = [tallies.length, to.address, source, destination, kind, port, bytes, ttl, state]

  const tally = { line: `${fields.join(' ')}\n`, receiver: to.name, arrivals: 0, isUnsent: false }
  tallies.push(tally)
  return tally
}

const getOutcome = ({ pairs }: Attempt): Outcome => {
  if (pairs.some(({ test }) => test.arrivals > 0)) return 'arrived'

  const isLost = pairs.some(
    ({ test, control }) => !test.isUnsent && control.arrivals >= conclusiveControls,
  )
  return isLost ? 'lost' : 'unknown'
}

const isUndecided = (attempt: Attempt): boolean => getOutcome(attempt) === 'unknown'

/** The receiver's kernel may respond, so both directions must stay on the cluster's interface. */
const canSend = ({ interfaces }: Session, { from, to }: Path): boolean => {
  const staysOnInterface = (host: MachineSpec, peer: MachineSpec): boolean => {
    const own = interfaces.get(host.name)
    return own !== undefined && own.routes.get(peer.address)?.interfaceName === own.name
  }

  return staysOnInterface(from, to) && staysOnInterface(to, from)
}

/** Each test precedes its control, so a slow receiver cannot make it look lost. */
const sendRound = async (session: Session, attempts: readonly Attempt[]): Promise<void> => {
  const sendFrom = async ([sender, own]: [MachineSpec, Attempt[]]): Promise<void> => {
    const lines = own.flatMap(({ pairs }) =>
      pairs.map(({ test, control }) => test.line + control.line),
    )
    const stdin = lines.join('').repeat(copiesPerRound)
    const result = await runScript(session, sender, ['send'], { stdin })

    for (const id of result?.stdout.match(/^\d+$/gm) ?? []) {
      const tally = session.tallies[Number(id)]
      if (tally) tally.isUnsent = true
    }
  }

  await Promise.all([...groupBy(attempts, ({ from }) => from)].map(sendFrom))

  for (let waitedMs = 0; waitedMs < roundMs && attempts.some(isUndecided); waitedMs += pollMs) {
    await sleep(pollMs)
  }
}

const sendProbes = async (session: Session, probes: readonly Probe[]): Promise<Outcome[]> => {
  const attempts = probes.map((probe) => ({
    ...probe,
    pairs: probe.pairs.map(({ test, control }) => ({
      test: addTally(session, probe, test),
      control: addTally(session, probe, control),
    })),
  }))
  const sendable = attempts.filter((attempt) => canSend(session, attempt))

  for (let round = 0; round < maxRounds && !session.signal.aborted; round++) {
    await sendRound(session, sendable.filter(isUndecided))
  }

  return attempts.map(getOutcome)
}

/**
 * Lets hosts listen while `work` runs. `targets` has the addresses whose routes each one reports,
 * which must include its peers. After a minute, all further outcomes are unknown.
 */
export const withProber = async <Result>(
  fleet: Fleet,
  targets: ReadonlyMap<MachineSpec, readonly string[]>,
  signal: AbortSignal,
  work: (prober: Prober) => Promise<Result>,
): Promise<Result> => {
  const stop = new AbortController()
  const abort = (): void => stop.abort(new Error('the test of the network is over'))
  const timer = setTimeout(abort, timeoutMs)

  const session: Session = {
    fleet,
    token: randomBytes(8).toString('hex'),
    signal: AbortSignal.any([signal, stop.signal]),
    interfaces: new Map(),
    tallies: [],
  }
  setMaxListeners(0, session.signal)
  const listeners = [...targets].map(([machine, addresses]) => listen(session, machine, addresses))

  try {
    const wait = { waitsFor: 'test packets between the hosts', withinMs: timeoutMs }
    const result = await whileWaiting(wait, async () => {
      await Promise.all(listeners.map(({ ready }) => ready))
      return work({ interfaces: session.interfaces, send: (probes) => sendProbes(session, probes) })
    })

    signal.throwIfAborted()
    return result
  } finally {
    clearTimeout(timer)
    abort()
    await Promise.all(listeners.map(({ exited }) => exited))
  }
}
