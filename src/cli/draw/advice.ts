import type { Advice, Assumptions, ControlPlaneOption, KnownOutage } from '../../advise/advice.js'
import { formatTable } from '../output/table.js'

/** Each unit with its length in milliseconds, and the smallest amount that is shown in it. */
const units = [
  ['years', 365.25 * 86_400_000, 2],
  ['days', 86_400_000, 2],
  ['h', 3_600_000, 1],
  ['min', 60_000, 1],
] as const

/** Formats a duration with two or three digits, because the assumptions are no more precise. */
const formatRoughly = (ms: number): string => {
  const [name, unitMs] = units.find(([, lengthMs, minimum]) => ms >= lengthMs * minimum) ?? [
    's',
    1000,
  ]
  const count = ms / unitMs
  return `${count < 10 ? Math.round(count * 10) / 10 : Math.round(count)} ${name}`
}

/** Rounded down, so that it never shows 100 %. */
const formatPercent = (fraction: number): string =>
  `${(Math.min(Math.floor(fraction * 1e6), 999_999) / 1e4).toFixed(4)} %`

const describeOutage = ({ ms, source, fault, at }: KnownOutage, { timing }: Assumptions): string =>
  `${ms === null ? 'until the machine is back' : formatRoughly(ms)} ` +
  (source === 'drill'
    ? `(${fault}, drill of ${at?.slice(0, 10)})`
    : `(predicted for the timing ${timing})`)

const describeOption = ({ controlPlanes, etcd }: ControlPlaneOption): string =>
  controlPlanes === 1 && etcd === 'stacked'
    ? 'one control plane with a verified backup'
    : `${controlPlanes} control planes with ${etcd} etcd`

const describeRecommendation = ({
  assumptions: { allowedMs, failure, cluster },
  recommended,
}: Advice): string => {
  if (failure.ms === null) {
    return `${cluster} did not fail over in its drill, so more machines do not help yet.\nquorate doctor finds the cause.`
  }
  if (allowedMs === undefined) {
    return 'Otherwise use three, or give your limit with --allowed-downtime.'
  }

  const limit = `For at most ${formatRoughly(allowedMs)} a year`
  return recommended
    ? `${limit}, use ${describeOption(recommended)}.`
    : `${limit}, none of these is enough.`
}

/** Renders the output of `quorate advise`, which fits on one screen of 80 columns and 24 lines. */
export const renderAdvice = (advice: Advice): string => {
  const { assumptions, options } = advice
  const rows = options.map((option) => [
    String(option.controlPlanes),
    option.etcd,
    String(option.machines),
    String(option.tolerates),
    formatRoughly(option.downtime.totalMs),
    formatPercent(option.availability),
  ])

  const isUnmeasured = assumptions.cluster !== undefined && assumptions.failure.source !== 'drill'
  return `${formatTable(['CONTROL PLANES', 'ETCD', 'MACHINES', 'MAY FAIL', 'API DOWN/YEAR', 'AVAILABLE'], rows)}
Assumptions${isUnmeasured ? ` (no drill of ${assumptions.cluster} has measured the loss of a machine)` : ''}:
  A machine fails every ${formatRoughly(assumptions.failureIntervalMs)} and is back after ${formatRoughly(assumptions.repairMs)}.
  It has ${assumptions.reboots} planned reboots a year, of ${formatRoughly(assumptions.rebootMs)} each.
  Outage of a failover: ${describeOutage(assumptions.failure, assumptions)}.
  Outage of a reboot: ${describeOutage(assumptions.reboot, assumptions)}.
  Machines fail independently: shared power, networks and mistakes add to this.
  The balancers run on the control planes. Workers are not counted.

Pods keep running without a control plane, but nothing is deployed, scaled or
rescheduled. One control plane is enough if you can accept that for ${formatRoughly(assumptions.repairMs)}
and have a verified backup (quorate backup verify --restore).
${describeRecommendation(advice)}
`
}
