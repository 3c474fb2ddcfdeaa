import { describe, expect, it } from 'vitest'
import type { Cluster } from '../../src/model/cluster.js'
import { problemError } from '../../src/model/problem.js'
import type { Baseline } from '../../src/operate/change/baseline.js'
import { runPlanGuards } from '../../src/operate/change/guards.js'
import { clusterWithPacemaker } from '../check/support/healthy.js'
import {
  buildBaseline,
  failingCheck,
  listProblemNames,
  planWith,
} from '../operate/support/baseline.js'
import { machine } from '../support/demo.js'

const listRefusals = (
  machines: string[],
  overrides: Partial<Baseline>,
  cluster: Cluster = clusterWithPacemaker,
): string[] =>
  listProblemNames(
    runPlanGuards(
      buildBaseline(
        { kind: 'maintenance', machines, stoppedMachines: machines, canRepair: true },
        { ...overrides, cluster },
      ),
      planWith(),
      {},
    ),
  )

const fiveBalancers = {
  ...clusterWithPacemaker,
  machines: [
    ...clusterWithPacemaker.machines,
    ...[4, 5].map((n) => machine(`lb-${n}`, 10 + n, 'a', ['balancer'])),
  ],
}

const outsideQuorum = [
  failingCheck('virtual-ip/quorum', 'lb-2'),
  failingCheck('virtual-ip/standby', 'lb-2'),
]
const unreachable = { connectionErrors: new Map([['lb-2', problemError('ssh-connection-failed')]]) }

describe('the reboot of one of three balancers that vote', () => {
  it('is allowed while all work', () =>
    expect(listRefusals(['lb-1', 'lb-2', 'lb-3'], {})).toEqual([]))

  it.each([unreachable, { checks: outsideQuorum }])(
    'is refused while another is down, but not with five or with keepalived: %#',
    (outage) => {
      expect(listRefusals(['lb-1'], outage)).toEqual(['replacement-is-down lb-1'])
      expect(listRefusals(['lb-1'], outage, fiveBalancers)).toEqual([])
      expect(
        listRefusals(['lb-1'], outage, { ...clusterWithPacemaker, balancer: 'haproxy-keepalived' }),
      ).toEqual([])
    },
  )

  it('is allowed for the one that is outside the quorum', () =>
    expect(listRefusals(['lb-2'], { checks: outsideQuorum })).toEqual([]))

  it('is refused if it cannot take over, but the majority needs its vote', () => {
    const checks = [
      failingCheck('virtual-ip/quorum', 'lb-2'),
      failingCheck('virtual-ip/standby', 'lb-1', 'lb-2'),
    ]
    expect(listRefusals(['lb-1'], { checks })).toEqual(['replacement-is-down lb-1'])
    expect(listRefusals(['lb-1', 'lb-2'], { checks })).toEqual(['replacement-is-down lb-1'])
    expect(
      listRefusals(['lb-1'], { checks: [failingCheck('virtual-ip/standby', 'lb-1')] }),
    ).toEqual([])
  })

  it.each(['virtual-ip/members', 'virtual-ip/standby'])(
    'is refused if %s fails for all',
    (checkId) => {
      expect(
        listRefusals(['lb-1'], { checks: [failingCheck(checkId, 'lb-1', 'lb-2', 'lb-3')] }),
      ).toEqual(['replacement-is-down lb-1'])
    },
  )
})
