import { fallBackTo } from '../../../base/trace.js'
import { guestScript } from '../../../machine/guest-script.js'
import { pick } from '../../../machine/ssh-fleet.js'
import { entryAddresses } from '../../../model/cluster.js'
import type { FileSpec, ManagedFile } from '../../../model/managed-file.js'
import { type Problem, ProblemError, problem, problemError } from '../../../model/problem.js'
import { proxyAlivePath, proxyAlivePort } from '../../../model/proxy.js'
import { holdsEntry } from '../../../observe/machine-facts.js'
import { apiSocketFiles } from '../../../render/api-socket.js'
import { balancerWatchUnits } from '../../../render/balancer-watches.js'
import { haproxyAdminSocket } from '../../../render/haproxy.js'
import { networkUnit, watchUnit } from '../../../render/routes.js'
import type { StepContext } from '../../../steps/context.js'
import { hideSecrets } from '../../../steps/edits/hide-secrets.js'
import { recordOf, recordPath, withRecords } from '../../../steps/edits/last-written.js'
import { isCredential } from '../../../steps/edits/managed-files.js'
import { keepCopies, ownersFiles } from '../../../steps/replaced-files.js'
import type { StepWork } from '../../../steps/step.js'
import { isOfEntry } from '../../../steps/units.js'
import {
  interfaceIn,
  keepalivedConfigPath,
  vrrpStateScript,
} from '../../../virtual-ip/keepalived/config.js'
import { proxyHealthCheck } from '../../../virtual-ip/proxy-check.js'

const folder = '/var/lib/quorate/hand-over'
const unit = 'quorate-hand-over'
const keepalived = 'keepalived.service'

/** An adopted machine that had keepalived, or that holds the virtual IP. */
interface Balancer {
  name: string
  holds: boolean
  /** It runs quorate's keepalived. */
  isDone: boolean
  obstacle: Problem | undefined
}

const balancersOf = async (ctx: StepContext): Promise<Balancer[]> => {
  const found = [...(ctx.adopted?.machines ?? [])].map(
    async ([name, files]): Promise<Balancer[]> => {
      const hadKeepalived = files?.[keepalivedConfigPath] !== undefined
      const facts = await ctx.facts(name).catch(fallBackTo(undefined))
      const refused = (reason: string): Problem =>
        problem('balancer-not-replaceable', { reason }, { machine: name })

      if (!facts?.reachable) {
        return hadKeepalived
          ? [{ name, holds: false, isDone: false, obstacle: refused('it does not respond') }]
          : []
      }

      const holds = holdsEntry(ctx.cluster, facts)
      if (facts.files[recordPath(keepalivedConfigPath)] !== undefined) {
        return [{ name, holds, isDone: true, obstacle: undefined }]
      }
      if (!hadKeepalived && !holds) return []

      const isBalancer = pick(ctx.cluster.machines, name).roles.includes('balancer')
      const reason = hadKeepalived
        ? 'it runs keepalived, but has lost the role balancer'
        : 'another program than the service keepalived holds the virtual IP'

      return [
        {
          name,
          holds,
          isDone: false,
          obstacle: hadKeepalived && isBalancer ? undefined : refused(reason),
        },
      ]
    },
  )

  return (await Promise.all(found)).flat()
}

const unitless = new Set([
  proxyHealthCheck,
  vrrpStateScript,
  ...apiSocketFiles('').map(({ path }) => path),
])

/**
 * Puts the new files on the machine, where no program of the owner reads them. Returns the
 * interface of the virtual IP.
 */
const stage = async (ctx: StepContext, machine: string): Promise<string> => {
  const [facts, files] = await Promise.all([ctx.facts(machine), ctx.desired(machine)])
  if (!files) {
    throw problemError(
      'unexpected-step-error',
      { reason: 'no certificates were issued' },
      { machine },
    )
  }

  const ofEntry = files.filter(({ path, unit = '' }) => isOfEntry(unit) || unitless.has(path))

  const below = (part: string, file: FileSpec): FileSpec => ({
    ...file,
    path: `${folder}/${part}${file.path}`,
  })

  const partOf = ({ unit }: ManagedFile): string => (unit === keepalived ? 'keepalived' : 'proxy')
  const target = ctx.fleet.machine(machine)
  await target.sh(`${keepCopies(ownersFiles(ofEntry, facts))}install -d -m 700 ${folder}\n`, {
    timeoutMs: 30_000,
  })

  await target.write([
    // They open the firewall for VRRP by unicast, and let nginx listen on a standby.
    ...withRecords(
      files.filter(({ unit = '' }) =>
        [networkUnit, watchUnit, ...balancerWatchUnits].includes(unit),
      ),
    ),
    ...ofEntry.map((file) => below(partOf(file), file)),
    ...ofEntry
      .filter((file) => !isCredential(file))
      .map((file) => below('records', recordOf(file))),
  ])

  return interfaceIn(String(ofEntry.find(({ path }) => path === keepalivedConfigPath)?.content))
}

type Verb = 'proxy' | 'withdraw' | 'switch' | 'join' | 'take-back'

/** A verb that has failed. `takenBack`: the machine runs the owner's programs again. */
class Failure extends Error {
  constructor(
    readonly machine: string,
    output: string,
    readonly takenBack = output.endsWith('rolled back'),
  ) {
    super(hideSecrets(output.replace(/\n?taken back$/, '')).join('\n'))
  }
}

/**
 * Runs one verb of guest/balancer/hand-over.sh. Throws Failure, or the error of a machine that does
 * not respond.
 */
const perform = async (
  ctx: StepContext,
  machine: string,
  verb: Verb,
  device: string,
  force = false,
): Promise<void> => {
  const { cluster } = ctx
  const script = guestScript('balancer/hand-over.sh', {
    verb,
    folder,
    proxy: cluster.balancer === 'nginx-keepalived' ? 'nginx' : 'haproxy',
    addresses: entryAddresses(cluster).join(' '),
    port: cluster.endpoint.port,
    interface: device,
    alive: `http://127.0.0.1:${proxyAlivePort}${proxyAlivePath}`,
    socket: haproxyAdminSocket,
    force: force ? 'yes' : '',
  })

  const asUnit = guestScript('install/run-unit.sh', { unit, script })
  const { exit, stderr } = await ctx.fleet
    .machine(machine)
    .sh(asUnit, { timeoutMs: 300_000, allowFailure: true })
  ctx.forget(machine)
  if (exit !== 0) throw new Failure(machine, stderr.trim())
}

/** The state of the machines, after a verb that an interrupted command has left running. */
const settled = async (ctx: StepContext): Promise<Balancer[]> => {
  const wait = `while systemctl is-active --quiet ${unit}; do sleep 0.5; done`
  for (const { name } of await balancersOf(ctx)) {
    await ctx.fleet.machine(name).sh(wait, { timeoutMs: 300_000 })
    ctx.forget(name)
  }

  return balancersOf(ctx)
}

const handOver = async (ctx: StepContext, all: readonly Balancer[]): Promise<void> => {
  const left = all.filter(({ isDone }) => !isDone)
  const devices = new Map(
    await Promise.all(left.map(async ({ name }) => [name, await stage(ctx, name)] as const)),
  )
  const run = (name: string, verb: Verb, force = false): Promise<void> =>
    perform(ctx, name, verb, devices.get(name) ?? '', force)

  const holder =
    left.length === all.length ? (left.find(({ holds }) => holds) ?? left[0]) : undefined
  const standbys = left.filter((one) => one !== holder)
  let isSwitching = holder === undefined

  try {
    for (const { name } of standbys) await run(name, 'proxy')
    // A standby that holds the address already is one holder too many.
    await Promise.all(standbys.map(({ name, holds }) => run(name, 'withdraw', holds || !holder)))
    isSwitching = true
    if (holder) await run(holder.name, 'switch')
  } catch (error) {
    // The owner's keepalived may start again only if that of the holder is known to be the owner's
    // too.
    if (!(error instanceof Failure) || !holder || (isSwitching && !error.takenBack)) throw error

    for (const { name } of standbys) await run(name, 'take-back')
    throw problemError(
      'balancer-hand-over-taken-back',
      { output: error.message },
      { machine: error.machine },
    )
  }

  await Promise.all(standbys.map(({ name }) => run(name, 'join')))
}

/**
 * Replaces the owner's proxies and keepalived with quorate's. The two speak different versions of
 * VRRP, and each would take the virtual IP if it heard only the other. So the address does not
 * move: the standbys prove the new proxy and stop their keepalived, the holder replaces both
 * programs and keeps the address, and the standbys join it. Throws balancer-not-replaceable,
 * balancer-hand-over-taken-back and balancer-hand-over-unfinished.
 */
export const takeOverBalancers: StepWork = {
  observe: async (ctx) => {
    const all = await balancersOf(ctx)
    const obstacle = all.find((one) => one.obstacle)?.obstacle
    if (obstacle) return { state: 'blocked', problem: obstacle }

    const left = all.flatMap(({ name, isDone }) => (isDone ? [] : [name]))
    return left.length === 0
      ? { state: 'done' }
      : {
          state: 'todo',
          reason: `${left.join(' and ')} not handed over yet`,
          interrupts: ['entry'],
        }
  },
  run: async (ctx) => {
    const all = await settled(ctx)
    const obstacle = all.find((one) => one.obstacle)?.obstacle
    if (obstacle) throw new ProblemError(obstacle)

    await handOver(ctx, all).catch((error) => {
      if (!(error instanceof Failure)) throw error

      throw problemError(
        'balancer-hand-over-unfinished',
        { output: error.message },
        { machine: error.machine },
      )
    })
  },
}
