import type { Advice, Assumptions, KnownOutage, Option } from '../../advise/advice.js'
import { table } from '../output/table.js'

const units = [
  ['years', 365.25 * 86_400_000, 2],
  ['days', 86_400_000, 2],
  ['h', 3_600_000, 1],
  ['min', 60_000, 1],
] as const

/** Two or three digits, because the assumptions are no more exact. */
const roughly = (ms: number): string => {
  const [name, size] = units.find(([, unit, least]) => ms >= unit * least) ?? ['s', 1000]
  const count = ms / size
  return `${count < 10 ? Math.round(count * 10) / 10 : Math.round(count)} ${name}`
}

/** Rounded down, so that it never shows 100 %. */
const percent = (share: number): string =>
  `${(Math.min(Math.floor(share * 1e6), 999_999) / 1e4).toFixed(4)} %`

const outageText = ({ ms, source, fault, at }: KnownOutage, { timing }: Assumptions): string =>
  `${ms === null ? 'until the machine is back' : roughly(ms)} ` +
  (source === 'drill'
    ? `(${fault}, drill of ${at?.slice(0, 10)})`
    : `(predicted for the timing ${timing})`)

const nameOf = ({ controlPlanes, etcd }: Option): string =>
  controlPlanes === 1 && etcd === 'stacked'
    ? 'one control plane with a proven backup'
    : `${controlPlanes} control planes with ${etcd} etcd`

const verdict = ({ assumptions: { allowedMs, failure, cluster }, recommended }: Advice): string => {
  if (failure.ms === null) {
    return `${cluster} did not fail over in its drill, so more machines do not help yet.\nquorate doctor finds the cause.`
  }
  if (allowedMs === undefined) {
    return 'Otherwise use three, or give your limit with --allowed-downtime.'
  }

  const limit = `For at most ${roughly(allowedMs)} a year`
  return recommended
    ? `${limit}, use ${nameOf(recommended)}.`
    : `${limit}, none of these is enough.`
}

/** The advice on one screen of 80 columns and 24 lines. */
export const adviceText = (advice: Advice): string => {
  const { assumptions: given, options } = advice
  const rows = options.map((option) => [
    String(option.controlPlanes),
    option.etcd,
    String(option.machines),
    String(option.tolerates),
    roughly(option.downtime.totalMs),
    percent(option.availability),
  ])

  const undrilled = given.cluster !== undefined && given.failure.source !== 'drill'
  return `${table(['CONTROL PLANES', 'ETCD', 'MACHINES', 'MAY FAIL', 'API DOWN/YEAR', 'AVAILABLE'], rows)}
Assumptions${undrilled ? ` (no drill of ${given.cluster} has measured the loss of a machine)` : ''}:
  A machine fails every ${roughly(given.failureIntervalMs)} and is back after ${roughly(given.repairMs)}.
  It has ${given.reboots} planned reboots a year, of ${roughly(given.rebootMs)} each.
  Outage of a failover: ${outageText(given.failure, given)}.
  Outage of a reboot: ${outageText(given.reboot, given)}.
  Machines fail independently: shared power, networks and mistakes add to this.
  The balancers run on the control planes. Workers are not counted.

Pods keep running without a control plane, but nothing is deployed, scaled or
rescheduled. One control plane is enough if you can accept that for ${roughly(given.repairMs)}
and have a proven backup (quorate backup verify --restore).
${verdict(advice)}
`
}
