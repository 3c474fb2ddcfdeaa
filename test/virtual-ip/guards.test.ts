import { describe, expect, it } from 'vitest'
import type { Cluster } from '../../src/model/cluster.js'
import { problemError } from '../../src/model/problem.js'
import type { Baseline } from '../../src/operate/change/baseline.js'
import { runPlanGuards } from '../../src/operate/change/guards.js'
import { voting } from '../check/support/healthy.js'
import { machine } from '../demo.js'
import { baselineOf, fails, namesOf, planWith } from '../operate/baseline.js'

const refused = (
  machines: string[],
  more: Partial<Baseline>,
  cluster: Cluster = voting,
): string[] =>
  namesOf(
    runPlanGuards(
      baselineOf(
        { kind: 'maintenance', machines, stops: machines, repairs: true },
        { ...more, cluster },
      ),
      planWith(),
      {},
    ),
  )

const five = {
  ...voting,
  machines: [
    ...voting.machines,
    ...[4, 5].map((n) => machine(`lb-${n}`, 10 + n, 'a', ['balancer'])),
  ],
}

const outside = [fails('virtual-ip/quorum', 'lb-2'), fails('virtual-ip/standby', 'lb-2')]
const dead = { connectionErrors: new Map([['lb-2', problemError('ssh-connection-failed')]]) }

describe('the reboot of one of three balancers that vote', () => {
  it('is allowed while all work', () => expect(refused(['lb-1', 'lb-2', 'lb-3'], {})).toEqual([]))

  it.each([dead, { checks: outside }])(
    'is refused while another is down, but not with five or with keepalived: %#',
    (down) => {
      expect(refused(['lb-1'], down)).toEqual(['replacement-is-down lb-1'])
      expect(refused(['lb-1'], down, five)).toEqual([])
      expect(refused(['lb-1'], down, { ...voting, balancer: 'haproxy-keepalived' })).toEqual([])
    },
  )

  it('is allowed for the one that is outside the quorum', () =>
    expect(refused(['lb-2'], { checks: outside })).toEqual([]))

  it('is refused if it cannot take over, but the majority needs its vote', () => {
    const checks = [fails('virtual-ip/quorum', 'lb-2'), fails('virtual-ip/standby', 'lb-1', 'lb-2')]
    expect(refused(['lb-1'], { checks })).toEqual(['replacement-is-down lb-1'])
    expect(refused(['lb-1', 'lb-2'], { checks })).toEqual(['replacement-is-down lb-1'])
    expect(refused(['lb-1'], { checks: [fails('virtual-ip/standby', 'lb-1')] })).toEqual([])
  })

  it.each(['virtual-ip/members', 'virtual-ip/standby'])(
    'is refused if %s fails for all',
    (claim) => {
      expect(refused(['lb-1'], { checks: [fails(claim, 'lb-1', 'lb-2', 'lb-3')] })).toEqual([
        'replacement-is-down lb-1',
      ])
    },
  )
})
