// Replaces an adopted cluster's proxies and keepalived with quorate's, without moving the virtual
// IP. The old and new keepalived speak different VRRP versions, so each would take the address if
// both ran. The "holder" is the balancer that has the address; the others are standbys.

import { fallBackTo } from '../../../base/trace.js'
import { guestScript } from '../../../machine/guest-script.js'
import { getMachineByName } from '../../../machine/ssh-fleet.js'
import { listApiEndpointAddresses } from '../../../model/cluster.js'
import type { FileSpec, ManagedFile } from '../../../model/managed-file.js'
import { type Problem, ProblemError, problem, problemError } from '../../../model/problem.js'
import { proxyAlivePath, proxyAlivePort } from '../../../model/proxy.js'
import { hasAnyVirtualIp } from '../../../observe/machine-facts.js'
import { apiSocketFiles } from '../../../render/api-socket.js'
import { balancerWatchUnits } from '../../../render/balancer-watches.js'
import { haproxyAdminSocket } from '../../../render/haproxy.js'
import { networkUnit, watchUnit } from '../../../render/routes.js'
import type { StepContext } from '../../../steps/context.js'
import { hideSecrets } from '../../../steps/edits/hide-secrets.js'
import { recordPath, toRecordFile, withRecords } from '../../../steps/edits/last-written.js'
import { isCredential } from '../../../steps/edits/managed-files.js'
import type { StepWork } from '../../../steps/step.js'
import { isBalancerUnit } from '../../../steps/units.js'
import { listReplacedUserFiles, renderKeepCopiesScript } from '../../../steps/user-files.js'
import {
  keepalivedConfigPath,
  parseVrrpInterface,
  vrrpStateScript,
} from '../../../virtual-ip/keepalived/config.js'
import { proxyHealthCheck } from '../../../virtual-ip/proxy-check.js'

const stagingDirectory = '/var/lib/quorate/hand-over'
const handOverUnit = 'quorate-hand-over'
const keepalived = 'keepalived.service'

/** An adopted machine that had keepalived, or that holds the virtual IP. */
interface Balancer {
  name: string
  holdsVirtualIp: boolean
  /** It runs quorate's keepalived. */
  isDone: boolean
  obstacle: Problem | undefined
}

const inspectBalancers = async (ctx: StepContext): Promise<Balancer[]> => {
  const inspections = [...(ctx.adopted?.machines ?? [])].map(
    async ([name, files]): Promise<Balancer[]> => {
      const hadKeepalived = files?.[keepalivedConfigPath] !== undefined
      const facts = await ctx.facts(name).catch(fallBackTo(undefined))
      const notReplaceable = (reason: string): Problem =>
        problem('balancer-not-replaceable', { reason }, { machine: name })

      if (!facts?.reachable) {
        return hadKeepalived
          ? [
              {
                name,
                holdsVirtualIp: false,
                isDone: false,
                obstacle: notReplaceable('it does not respond'),
              },
            ]
          : []
      }

      const holdsVirtualIp = hasAnyVirtualIp(ctx.cluster, facts)
      if (facts.files[recordPath(keepalivedConfigPath)] !== undefined) {
        return [{ name, holdsVirtualIp, isDone: true, obstacle: undefined }]
      }
      if (!hadKeepalived && !holdsVirtualIp) return []

      const isBalancer = getMachineByName(ctx.cluster.machines, name).roles.includes('balancer')
      const reason = hadKeepalived
        ? 'it runs keepalived, but has lost the role balancer'
        : 'a process other than the keepalived service holds the virtual IP'

      return [
        {
          name,
          holdsVirtualIp,
          isDone: false,
          obstacle: hadKeepalived && isBalancer ? undefined : notReplaceable(reason),
        },
      ]
    },
  )

  return (await Promise.all(inspections)).flat()
}

const pathsWithoutUnit = new Set([
  proxyHealthCheck,
  vrrpStateScript,
  ...apiSocketFiles('').map(({ path }) => path),
])

/**
 * Puts the new files on the machine, where the user's services do not read them. Returns the
 * interface of the virtual IP.
 */
const stageFiles = async (ctx: StepContext, machine: string): Promise<string> => {
  const [facts, files] = await Promise.all([ctx.facts(machine), ctx.desired(machine)])
  if (!files) {
    throw problemError(
      'unexpected-step-error',
      { reason: 'no certificates were issued' },
      { machine },
    )
  }

  const balancerFiles = files.filter(
    ({ path, unit = '' }) => isBalancerUnit(unit) || pathsWithoutUnit.has(path),
  )

  const toStagedFile = (part: string, file: FileSpec): FileSpec => ({
    ...file,
    path: `${stagingDirectory}/${part}${file.path}`,
  })

  const getSubdirectory = ({ unit }: ManagedFile): string =>
    unit === keepalived ? 'keepalived' : 'proxy'
  const target = ctx.fleet.machine(machine)
  await target.sh(
    `${renderKeepCopiesScript(listReplacedUserFiles(balancerFiles, facts))}install -d -m 700 ${stagingDirectory}\n`,
    {
      timeoutMs: 30_000,
    },
  )

  await target.write([
    // They open the firewall for VRRP by unicast, and let nginx listen on a standby.
    ...withRecords(
      files.filter(({ unit = '' }) =>
        [networkUnit, watchUnit, ...balancerWatchUnits].includes(unit),
      ),
    ),
    ...balancerFiles.map((file) => toStagedFile(getSubdirectory(file), file)),
    ...balancerFiles
      .filter((file) => !isCredential(file))
      .map((file) => toStagedFile('records', toRecordFile(file))),
  ])

  return parseVrrpInterface(
    String(balancerFiles.find(({ path }) => path === keepalivedConfigPath)?.content),
  )
}

/**
 * The commands of guest/balancer/hand-over.sh:
 * - `proxy`: a standby starts and verifies the new proxy.
 * - `withdraw`: a standby stops the user's keepalived.
 * - `switch`: the holder replaces both services, and keeps the virtual IP.
 * - `join`: a standby starts quorate's keepalived.
 * - `take-back`: rolls back to the user's services.
 */
type HandOverCommand = 'proxy' | 'withdraw' | 'switch' | 'join' | 'take-back'

/** A failed hand-over command. `rolledBack`: the machine runs the user's services again. */
class HandOverError extends Error {
  constructor(
    readonly machine: string,
    output: string,
    readonly rolledBack: boolean,
  ) {
    super(hideSecrets(output).join('\n'))
  }
}

/** The status line of hand-over.sh. run-unit.sh passes on only its output, not its exit status. */
const rolledBackLine = 'taken back'

const parseFailure = (machine: string, stderr: string): HandOverError => {
  const lines = stderr.trim().split('\n')
  const rolledBack = lines.at(-1) === rolledBackLine
  const messages = rolledBack ? lines.slice(0, -1) : lines

  return new HandOverError(machine, messages.join('\n'), rolledBack)
}

/**
 * Runs one command of guest/balancer/hand-over.sh. Throws HandOverError, or the error of a machine
 * that does not respond.
 */
const runHandOverCommand = async (
  ctx: StepContext,
  machine: string,
  command: HandOverCommand,
  device: string,
  force = false,
): Promise<void> => {
  const { cluster } = ctx
  const script = guestScript('balancer/hand-over.sh', {
    verb: command,
    folder: stagingDirectory,
    proxy: cluster.balancer === 'nginx-keepalived' ? 'nginx' : 'haproxy',
    addresses: listApiEndpointAddresses(cluster).join(' '),
    port: cluster.endpoint.port,
    interface: device,
    alive: `http://127.0.0.1:${proxyAlivePort}${proxyAlivePath}`,
    socket: haproxyAdminSocket,
    force: force ? 'yes' : '',
  })

  const unitScript = guestScript('install/run-unit.sh', { unit: handOverUnit, script })
  const { exit, stderr } = await ctx.fleet
    .machine(machine)
    .sh(unitScript, { timeoutMs: 300_000, allowFailure: true })
  ctx.invalidateCache(machine)
  if (exit !== 0) throw parseFailure(machine, stderr)
}

/**
 * Waits for any hand-over command that an interrupted run left active, then inspects the balancers.
 */
const inspectWhenIdle = async (ctx: StepContext): Promise<Balancer[]> => {
  const waitScript = `while systemctl is-active --quiet ${handOverUnit}; do sleep 0.5; done`
  for (const { name } of await inspectBalancers(ctx)) {
    await ctx.fleet.machine(name).sh(waitScript, { timeoutMs: 300_000 })
    ctx.invalidateCache(name)
  }

  return inspectBalancers(ctx)
}

const handOver = async (ctx: StepContext, balancers: readonly Balancer[]): Promise<void> => {
  const pendingBalancers = balancers.filter(({ isDone }) => !isDone)
  const devices = new Map(
    await Promise.all(
      pendingBalancers.map(async ({ name }) => [name, await stageFiles(ctx, name)] as const),
    ),
  )
  const run = (name: string, command: HandOverCommand, force = false): Promise<void> =>
    runHandOverCommand(ctx, name, command, devices.get(name) ?? '', force)

  // The holder finishes first. So if any balancer is done, only standbys remain.
  const holder =
    pendingBalancers.length === balancers.length
      ? (pendingBalancers.find(({ holdsVirtualIp }) => holdsVirtualIp) ?? pendingBalancers[0])
      : undefined
  const standbys = pendingBalancers.filter((balancer) => balancer !== holder)
  let isSwitching = holder === undefined

  try {
    for (const { name } of standbys) await run(name, 'proxy')
    // Force the withdrawal if a standby also has the virtual IP, or the holder is already done.
    await Promise.all(
      standbys.map(({ name, holdsVirtualIp }) => run(name, 'withdraw', holdsVirtualIp || !holder)),
    )
    isSwitching = true
    if (holder) await run(holder.name, 'switch')
  } catch (error) {
    // The standbys may restart the user's keepalived only if the holder is known to run it too.
    if (!(error instanceof HandOverError) || !holder || (isSwitching && !error.rolledBack)) {
      throw error
    }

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
 * Hands over all load balancers in one step. Throws balancer-not-replaceable,
 * balancer-hand-over-taken-back and balancer-hand-over-unfinished.
 */
export const takeOverBalancers: StepWork = {
  observe: async (ctx) => {
    const balancers = await inspectBalancers(ctx)
    const obstacle = balancers.find((balancer) => balancer.obstacle)?.obstacle
    if (obstacle) return { state: 'blocked', problem: obstacle }

    const pendingBalancers = balancers.flatMap(({ name, isDone }) => (isDone ? [] : [name]))
    return pendingBalancers.length === 0
      ? { state: 'done' }
      : {
          state: 'todo',
          reason: `${pendingBalancers.join(' and ')} not handed over yet`,
          interrupts: ['entry'],
        }
  },
  run: async (ctx) => {
    const balancers = await inspectWhenIdle(ctx)
    const obstacle = balancers.find((balancer) => balancer.obstacle)?.obstacle
    if (obstacle) throw new ProblemError(obstacle)

    await handOver(ctx, balancers).catch((error) => {
      if (!(error instanceof HandOverError)) throw error

      throw problemError(
        'balancer-hand-over-unfinished',
        { output: error.message },
        { machine: error.machine },
      )
    })
  },
}
