import { X509Certificate } from 'node:crypto'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import type { ManagedFile } from '../model/managed-file.js'
import { type CertificateFile, certificateFilesOn } from '../observe/certificate-files.js'
import { kubeletClientIssued, kubeletClientLink } from '../pki/files.js'
import type { StepContext } from './context.js'
import { withRecords } from './edits/last-written.js'
import { isCredential } from './edits/managed-files.js'
import { parsePending, pendingFile, pendingPath } from './pending.js'
import type { StepWork } from './step.js'
import { unitActions } from './units.js'

/** Time for etcd and the API servers to start with the new certificates. */
const startMs = 120_000

/**
 * Certificates that have expired, in a cluster that no longer serves, and those that a clock in the
 * future has issued. The clocks of this computer and of the machine must agree on it.
 */
const invalidOn = async (ctx: StepContext, machine: string): Promise<CertificateFile[]> => {
  const { reachable, clockSkewMs } = await ctx.facts(machine)
  if (!reachable || !(await ctx.inService())) return []

  const [earlyMs = 0, lateMs = 0] = [0, clockSkewMs]
    .sort((a, b) => a - b)
    .map((skewMs) => Date.now() + skewMs)
  const invalid = (await certificateFilesOn(ctx.fleet.machine(machine))).filter(({ pem }) => {
    const { validFrom, validTo } = new X509Certificate(pem)
    return Date.parse(validTo) < earlyMs || Date.parse(validFrom) > lateMs
  })

  return invalid.length > 0 && (await ctx.api(1500)) ? [] : invalid
}

const withoutType = (path: string): string => path.replace(/\.(crt|key)$/, '')

/** Programs read these CAs only at start. */
const isCa = ({ path }: CertificateFile): boolean => path.endsWith('/ca.crt')

/** Also kubeconfigs, and the CAs for a load balancer. */
const hasCertificates = ({ content }: ManagedFile): boolean =>
  /-----BEGIN |certificate-authority-data:/.test(String(content))

/** The new certificates with their keys. */
const successors = (
  invalid: readonly CertificateFile[],
  desired: readonly ManagedFile[],
): ManagedFile[] => {
  const names = new Set(
    invalid.map(({ path }) =>
      path === kubeletClientLink ? kubeletClientIssued : withoutType(path),
    ),
  )

  return desired.filter(({ path }) => names.has(withoutType(path)))
}

/**
 * With a CA, everything that it has signed has expired, and every copy of it. The programs stop
 * before the files change: if this is interrupted, the next steps start them. The load balancer
 * continues, and reads the new CA before other machines change.
 */
const replaceCa = async (target: Machine, desired: readonly ManagedFile[]): Promise<void> => {
  const functions = [guestScript('faults/functions.sh'), guestScript('steps/stop-control-plane.sh')]
  const files = desired.filter(hasCertificates)
  const reloads = unitActions(files.filter(({ action }) => action === 'reload'))
  const pending = new Map([...parsePending((await target.read(pendingPath)) ?? ''), ...reloads])
  await target.sh([...functions, 'stop_control_plane'].join('\n'), { timeoutMs: 60_000 })

  await target.write([
    ...(pending.size > 0 ? [pendingFile(pending)] : []),
    ...files.filter(isCredential),
    ...withRecords(files.filter((file) => !isCredential(file))),
  ])

  const reload = [...reloads.keys()].map(
    (unit) => `! systemctl is-active --quiet ${unit} || systemctl reload ${unit}`,
  )
  await target.sh([...functions, ...reload, 'start_control_plane'].join('\n'), {
    timeoutMs: 60_000,
  })
}

/**
 * Replaces invalid certificates on all machines at once. A change in a certain order could not do
 * it: it requires that the other machines serve, and none does. An invalid certificate serves
 * nobody, so this interrupts nothing.
 */
export const renewExpired: StepWork = {
  observe: async (ctx, machine) => {
    const { length } = await invalidOn(ctx, machine)
    return length === 0
      ? { state: 'done' }
      : { state: 'todo', reason: `${length} certificates have expired or are not valid yet` }
  },
  run: async (ctx, machine) => {
    const target = ctx.fleet.machine(machine)
    const [invalid, desired = []] = [await invalidOn(ctx, machine), await ctx.desired(machine)]
    if (invalid.some(isCa)) {
      await replaceCa(target, desired)
    } else {
      await target.write(successors(invalid, desired))
      // Other programs read their files again. The kubelet selects its certificate at the start.
      await target.sh('systemctl try-restart kubelet.service', { timeoutMs: 60_000 })
    }

    ctx.forget(machine)
    // If something else is wrong too, the next steps report it. They also give the certificates to
    // the pods of a hosted control plane.
    if (!ctx.cluster.hosted) await ctx.api(startMs)
  },
}
