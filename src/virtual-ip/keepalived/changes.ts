import { until } from '../../base/until.js'
import { balancers, entryAddresses } from '../../model/cluster.js'
import { problemError } from '../../model/problem.js'
import { type Balancer, type Changes, type Host, heldBy, namesOf, type Site } from '../changes.js'
import { keepalivedConfigPath as config, withPeers } from './config.js'

const unit = 'keepalived.service'

const runs = ({ facts }: Balancer): boolean =>
  facts.units[unit] === 'active' && facts.written.includes(config)

const holds = ({ cluster }: Site, balancer: Balancer): boolean =>
  heldBy(balancer, entryAddresses(cluster)).length > 0

const start = (host: Host): Promise<void> => host.sh(`systemctl enable --now --quiet ${unit}`)

/** Longer than three adverts and the first checks of the proxy, with every timing. */
const electionMs = 60_000

/**
 * Waits until keepalived holds every address on one of these balancers. Returns those on which it
 * holds any.
 */
const waitForHolders = (
  { cluster, signal }: Site,
  running: readonly Balancer[],
): Promise<Balancer[]> => {
  const addresses = entryAddresses(cluster)

  const look = async (): Promise<Balancer[] | undefined> => {
    const held = await Promise.all(
      running.map(async (one) => (await one.run('virtual-ip/keepalived/held.sh')).split('\n')),
    )
    const holders = running.filter((_, i) =>
      addresses.some((address) => held[i]?.includes(address)),
    )

    return addresses.every((address) => held.flat().includes(address)) ? holders : undefined
  }

  return until({ everyMs: 100, withinMs: electionMs, signal }, look, () => {
    const stderr = `it does not take ${addresses.join(' and ')}`
    throw problemError(
      'balancer-start-failed',
      { units: unit, stderr },
      { machine: running[0]?.name ?? '' },
    )
  })
}

/** Those with an address stop last, so that it moves only once. */
const retire: Changes['retire'] = async (site, all, keeping) => {
  const turn = (one: Balancer): number =>
    keeping.includes(one.name) ? 2 : Number(holds(site, one))

  for (const one of [...all].sort((a, b) => turn(a) - turn(b))) {
    await one.run('virtual-ip/keepalived/retire.sh', {
      config,
      keep: keeping.includes(one.name) ? 'yes' : '',
    })
  }
}

/**
 * A balancer that receives no messages from the others also takes the virtual IP. So all must know
 * each other while they run.
 */
export const changes: Changes = {
  config,
  ownFiles: [],
  isOn: ({ units, written, disabled = [] }) =>
    written.includes(config) && (units[unit] === 'active' || !disabled.includes(unit)),
  leastStaying: 0,

  introduce: async (site) => {
    const running = (await site.balancers()).filter(runs)
    const specs = balancers(site.cluster)
    const others = specs.filter(({ name }) => !running.some((one) => one.name === name))
    if (running.length === 0 || others.length === 0) return undefined

    const tell = async (one: Balancer): Promise<void> => {
      const spec = specs.find(({ name }) => name === one.name)
      if (spec) await one.amend(config, (text) => withPeers(text, site.cluster, spec))
      // Also if the file is unchanged, because an earlier run may have ended before the reload.
      await one.sh(`systemctl reload ${unit}`)
    }

    return {
      reason: `${namesOf(others)} not running; ${namesOf(running)} must know the address before the start`,
      run: async () => void (await Promise.all(running.map(tell))),
    }
  },

  release: async (site, previous) => {
    const running = previous.filter(runs)
    // Without another load balancer, clients still need these. They stop at the end of the change.
    if (running.length === 0 || !(await site.balancers()).some(runs)) return undefined

    return {
      reason: `${namesOf(running)} no longer a load balancer`,
      run: () => retire(site, running, []),
    }
  },

  settle: async (site) => {
    const idle = (await site.balancers()).filter(({ facts }) => facts.units[unit] !== 'active')
    if (idle.length === 0) return undefined

    return {
      reason: `keepalived does not run on ${namesOf(idle)}`,
      run: async () => void (await Promise.all(idle.map((one) => start(one)))),
    }
  },

  // keepalived removes the address when it starts. So it starts on a standby, and two balancers
  // serve until the other manager has stopped.
  claim: async (site, stepAside) => {
    const all = await site.balancers()
    const running = all.filter(runs)
    const first =
      running.length > 0
        ? []
        : [all.find((one) => !holds(site, one)) ?? all[0]].flatMap((one) => one ?? [])

    for (const one of first) await stepAside(one).then(() => start(one))
    return (await waitForHolders(site, [...running, ...first])).map(({ name }) => name)
  },

  // A standby adds no address while it hears the holder.
  stepAside: async () => {},
  retire,
}
