// The step that revives a cluster whose API is down because its certificates have expired.

import { X509Certificate } from 'node:crypto'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import type { ManagedFile } from '../model/managed-file.js'
import { type CertificateFile, readCertificateFiles } from '../observe/certificate-files.js'
import { kubeletClientIssued, kubeletClientLink } from '../pki/files.js'
import type { StepContext } from './context.js'
import { withRecords } from './edits/last-written.js'
import { isCredential } from './edits/managed-files.js'
import { buildPendingUnitsFile, parsePendingUnits, pendingUnitsPath } from './pending-units.js'
import type { StepWork } from './step.js'
import { getUnitActions } from './units.js'

/** Time for etcd and the API servers to start with the new certificates. */
const startTimeoutMs = 120_000

/**
 * The certificates that have expired, or are not valid yet because a clock in the future issued
 * them. The local clock and the machine's must agree on that. Empty while the API still serves.
 */
const findInvalidCertificates = async (
  ctx: StepContext,
  machine: string,
): Promise<CertificateFile[]> => {
  const { reachable, clockSkewMs } = await ctx.facts(machine)
  if (!reachable || !(await ctx.inService())) return []

  const earlierClockMs = Date.now() + Math.min(0, clockSkewMs)
  const laterClockMs = Date.now() + Math.max(0, clockSkewMs)
  const certificates = await readCertificateFiles(ctx.fleet.machine(machine))
  const invalidCertificates = certificates.filter(({ pem }) => {
    const { validFrom, validTo } = new X509Certificate(pem)
    return Date.parse(validTo) < earlierClockMs || Date.parse(validFrom) > laterClockMs
  })
  if (invalidCertificates.length === 0) return []

  const servingApi = await ctx.api(1500)
  return servingApi ? [] : invalidCertificates
}

const withoutExtension = (path: string): string => path.replace(/\.(crt|key)$/, '')

/** Components read these CAs only at startup, so replacing one needs a restart. */
const isCa = ({ path }: CertificateFile): boolean => path.endsWith('/ca.crt')

/** Also matches kubeconfigs and the CA files of a load balancer. */
const hasCertificates = ({ content }: ManagedFile): boolean =>
  /-----BEGIN |certificate-authority-data:/.test(String(content))

/** The new certificates with their keys. */
const selectReplacements = (
  invalidCertificates: readonly CertificateFile[],
  desiredFiles: readonly ManagedFile[],
): ManagedFile[] => {
  const names = new Set(
    invalidCertificates.map(({ path }) =>
      path === kubeletClientLink ? kubeletClientIssued : withoutExtension(path),
    ),
  )

  return desiredFiles.filter(({ path }) => names.has(withoutExtension(path)))
}

/**
 * When a CA expires, so does every copy of it and everything that it has signed. The control plane
 * stops before the files change; if this is interrupted, the next steps start it. The load balancer
 * keeps running, and reads the new CA before other machines change.
 */
const replaceCa = async (target: Machine, desiredFiles: readonly ManagedFile[]): Promise<void> => {
  const shellFunctions = [
    guestScript('faults/functions.sh'),
    guestScript('steps/stop-control-plane.sh'),
  ]
  const files = desiredFiles.filter(hasCertificates)
  const reloads = getUnitActions(files.filter(({ action }) => action === 'reload'))
  const earlierActions = parsePendingUnits((await target.read(pendingUnitsPath)) ?? '')
  const pendingActions = new Map([...earlierActions, ...reloads])

  await target.sh([...shellFunctions, 'stop_control_plane'].join('\n'), { timeoutMs: 60_000 })
  await target.write([
    ...(pendingActions.size > 0 ? [buildPendingUnitsFile(pendingActions)] : []),
    ...files.filter(isCredential),
    ...withRecords(files.filter((file) => !isCredential(file))),
  ])

  const reloadCommands = [...reloads.keys()].map(
    (unit) => `! systemctl is-active --quiet ${unit} || systemctl reload ${unit}`,
  )
  await target.sh([...shellFunctions, ...reloadCommands, 'start_control_plane'].join('\n'), {
    timeoutMs: 60_000,
  })
}

/**
 * Replaces invalid certificates on all machines at once. A rolling change could not do it, because
 * it requires that the other machines serve, and none does. Nothing works with an invalid
 * certificate, so this interrupts nothing.
 */
export const renewExpiredCertificates: StepWork = {
  observe: async (ctx, machine) => {
    const { length } = await findInvalidCertificates(ctx, machine)
    return length === 0
      ? { state: 'done' }
      : { state: 'todo', reason: `${length} certificates have expired or are not valid yet` }
  },
  run: async (ctx, machine) => {
    const target = ctx.fleet.machine(machine)
    const invalidCertificates = await findInvalidCertificates(ctx, machine)
    const desiredFiles = (await ctx.desired(machine)) ?? []

    if (invalidCertificates.some(isCa)) {
      await replaceCa(target, desiredFiles)
    } else {
      await target.write(selectReplacements(invalidCertificates, desiredFiles))
      // The other components reread their files. The kubelet selects its certificate at startup.
      await target.sh('systemctl try-restart kubelet.service', { timeoutMs: 60_000 })
    }

    ctx.invalidateCache(machine)
    // If something else is wrong too, the next steps report it. They also give the certificates to
    // the pods of a hosted control plane.
    if (!ctx.cluster.hosted) await ctx.api(startTimeoutMs)
  },
}
