// Starts and stops keepalived when load balancers are added or removed, or when the cluster
// switches to or from Pacemaker. `VipChanges` says when each hook runs.

import { until } from '../../base/until.js'
import { balancers, listApiEndpointAddresses } from '../../model/cluster.js'
import { problemError } from '../../model/problem.js'
import {
  type Balancer,
  type Host,
  joinHostNames,
  listHeldAddresses,
  type VipChanges,
  type VipContext,
} from '../changes.js'
import { keepalivedConfigPath as configPath, withPeers } from './config.js'

const unit = 'keepalived.service'

const isRunning = ({ facts }: Balancer): boolean =>
  facts.units[unit] === 'active' && facts.written.includes(configPath)

const holdsAddress = ({ cluster }: VipContext, balancer: Balancer): boolean =>
  listHeldAddresses(balancer, listApiEndpointAddresses(cluster)).length > 0

const start = (host: Host): Promise<void> => host.sh(`systemctl enable --now --quiet ${unit}`)

/** Longer than three adverts and the first checks of the proxy, with every timing. */
const electionTimeoutMs = 60_000

/**
 * Waits until keepalived holds every address on one of these balancers. Returns those on which it
 * holds any.
 */
const waitForHolders = (
  { cluster, signal }: VipContext,
  running: readonly Balancer[],
): Promise<Balancer[]> => {
  const addresses = listApiEndpointAddresses(cluster)

  const pollHolders = async (): Promise<Balancer[] | undefined> => {
    const heldAddresses = await Promise.all(
      running.map(async (balancer) =>
        (await balancer.run('virtual-ip/keepalived/held.sh')).split('\n'),
      ),
    )
    const holders = running.filter((_, i) =>
      addresses.some((address) => heldAddresses[i]?.includes(address)),
    )

    return addresses.every((address) => heldAddresses.flat().includes(address))
      ? holders
      : undefined
  }

  const waitsFor = `a load balancer to take ${addresses.join(' and ')}`
  return until({ waitsFor, everyMs: 100, withinMs: electionTimeoutMs, signal }, pollHolders, () => {
    const stderr = `it does not take ${addresses.join(' and ')}`
    throw problemError(
      'balancer-start-failed',
      { units: unit, stderr },
      { machine: running[0]?.name ?? '' },
    )
  })
}

/** Stops keepalived. Holders of an address stop last, so that it moves only once. */
const retire: VipChanges['retire'] = async (context, retiring, keeping) => {
  // Standbys (0), then holders (1), then the machines where the new manager keeps the address (2).
  const getStopOrder = (balancer: Balancer): number =>
    keeping.includes(balancer.name) ? 2 : Number(holdsAddress(context, balancer))

  for (const balancer of [...retiring].sort((a, b) => getStopOrder(a) - getStopOrder(b))) {
    await balancer.run('virtual-ip/keepalived/retire.sh', {
      config: configPath,
      keep: keeping.includes(balancer.name) ? 'yes' : '',
    })
  }
}

/**
 * A balancer that receives no messages from the others also takes the virtual IP. So all must know
 * each other while they run.
 */
export const changes: VipChanges = {
  config: configPath,
  ownFiles: [],
  isOn: ({ units, written, disabled = [] }) =>
    written.includes(configPath) && (units[unit] === 'active' || !disabled.includes(unit)),
  minRemainingBalancers: 0,

  introduce: async (context) => {
    const running = (await context.balancers()).filter(isRunning)
    const specs = balancers(context.cluster)
    const notRunning = specs.filter(
      ({ name }) => !running.some((balancer) => balancer.name === name),
    )
    if (running.length === 0 || notRunning.length === 0) return undefined

    const updatePeers = async (balancer: Balancer): Promise<void> => {
      const spec = specs.find(({ name }) => name === balancer.name)
      if (spec) await balancer.amend(configPath, (text) => withPeers(text, context.cluster, spec))
      // Also if the file is unchanged, because an earlier run may have ended before the reload.
      await balancer.sh(`systemctl reload ${unit}`)
    }

    return {
      reason: `${joinHostNames(notRunning)} not running; ${joinHostNames(running)} must know the address before the start`,
      run: async () => void (await Promise.all(running.map(updatePeers))),
    }
  },

  release: async (context, previous) => {
    const running = previous.filter(isRunning)
    // Without another load balancer, clients still need these. They stop at the end of the change.
    if (running.length === 0 || !(await context.balancers()).some(isRunning)) return undefined

    return {
      reason: `${joinHostNames(running)} no longer a load balancer`,
      run: () => retire(context, running, []),
    }
  },

  settle: async (context) => {
    const inactive = (await context.balancers()).filter(
      ({ facts }) => facts.units[unit] !== 'active',
    )
    if (inactive.length === 0) return undefined

    return {
      reason: `keepalived does not run on ${joinHostNames(inactive)}`,
      run: async () => void (await Promise.all(inactive.map((balancer) => start(balancer)))),
    }
  },

  // keepalived removes the address when it starts. So it starts on a standby, and two balancers
  // serve until the other manager has stopped.
  claim: async (context, stepAside) => {
    const reachable = await context.balancers()
    const running = reachable.filter(isRunning)

    if (running.length === 0) {
      const standby = reachable.find((balancer) => !holdsAddress(context, balancer)) ?? reachable[0]
      if (standby) {
        await stepAside(standby)
        await start(standby)
        running.push(standby)
      }
    }

    const holders = await waitForHolders(context, running)
    return holders.map(({ name }) => name)
  },

  // Nothing to do: a standby adds no address while it receives the holder's adverts.
  stepAside: async () => {},
  retire,
}
