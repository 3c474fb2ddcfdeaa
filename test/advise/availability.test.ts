import { expect, it } from 'vitest'
import {
  type ControlPlaneTopology,
  countToleratedFailures,
  estimateDowntime,
  yearMs,
} from '../../src/advise/availability.js'
import { createMulberry32 } from '../drill/history/support/simulate.js'

const [hour, day] = [3_600_000, 86_400_000]
const machines = { failureIntervalMs: 20 * day, repairMs: 2 * day, reboots: 0, rebootMs: 1 }

/**
 * Lets machines fail at random and repairs each after a fixed time. Returns the downtime and the
 * failovers of a year.
 */
const simulate = ({ controlPlanes, etcdMachines }: ControlPlaneTopology, years: number) => {
  const random = createMulberry32(7)
  const drawUptimeMs = () => -Math.log(1 - random()) * machines.failureIntervalMs
  const states = Array.from({ length: controlPlanes + etcdMachines }, () => ({
    up: true,
    changesAt: drawUptimeMs(),
  }))
  const [controlPlaneStates, members] = [
    states.slice(0, controlPlanes),
    etcdMachines ? states.slice(controlPlanes) : states,
  ]

  const isServing = () =>
    controlPlaneStates.some(({ up }) => up) &&
    members.filter(({ up }) => up).length > members.length / 2

  let [now, downMs, failovers] = [0, 0, 0]
  while (now < years * yearMs) {
    const next = states.reduce((earliest, state) =>
      state.changesAt < earliest.changesAt ? state : earliest,
    )
    if (!isServing()) downMs += next.changesAt - now
    now = next.changesAt
    next.up = !next.up
    next.changesAt = now + (next.up ? drawUptimeMs() : machines.repairMs)
    if (!next.up && isServing()) failovers++
  }

  return { downMs: downMs / years, failovers: failovers / years }
}

it.each([
  [1, 0, 0],
  [3, 0, 1],
  [5, 0, 2],
  [1, 3, 0],
  [3, 3, 1],
  [5, 5, 2],
])(
  'agrees with a simulation of %i control planes and %i etcd machines',
  (controlPlanes, etcdMachines, tolerated) => {
    const topology = { controlPlanes, etcdMachines }
    const simulated = simulate(topology, 4000)

    const model = estimateDowntime(topology, machines, { failureMs: 1, rebootMs: 0 })

    expect(Math.abs(model.repairsMs / simulated.downMs - 1)).toBeLessThan(0.04)
    expect(Math.abs(model.failoversMs - simulated.failovers)).toBeLessThanOrEqual(
      0.01 * simulated.failovers,
    )
    expect(countToleratedFailures(topology)).toBe(tolerated)
  },
)

it('counts a whole reboot only for a machine without a replacement', () => {
  const rebootingMachines = {
    failureIntervalMs: 1e6 * yearMs,
    repairMs: hour,
    reboots: 10,
    rebootMs: 60_000,
  }

  const estimateSeconds = (controlPlanes: number, etcdMachines: number) =>
    Math.round(
      estimateDowntime({ controlPlanes, etcdMachines }, rebootingMachines, {
        failureMs: 0,
        rebootMs: 1000,
      }).totalMs / 1000,
    )

  expect([estimateSeconds(1, 0), estimateSeconds(3, 0), estimateSeconds(1, 3)]).toEqual([
    600, 30, 630,
  ])
})
