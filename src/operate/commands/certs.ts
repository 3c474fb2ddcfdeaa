// The commands that list and renew a cluster's certificates.

import { X509Certificate } from 'node:crypto'
import { describeError } from '../../base/describe-error.js'
import { lifetimes } from '../../config/lifetimes.js'
import type { Machine } from '../../machine/machine.js'
import { isSshRefusal } from '../../machine/ssh-errors.js'
import { problem, problemError } from '../../model/problem.js'
import { type CertificateFile, readCertificateFiles } from '../../observe/certificate-files.js'
import { renewLeaves } from '../../pki/leaves.js'
import { findTarget, withReadOnlySession } from '../access/find-target.js'
import { runChange } from '../change/path.js'
import type { ApplyOptions, CommandOptions } from '../options.js'
import { buildApplyCommand } from '../reconcile/apply.js'
import type { KeyEdit } from '../reconcile/plan/round.js'
import { renewExpiringCAs } from '../reconcile/renew-expiring-cas.js'
import type { ApplyResult } from '../reconcile/run/run-round.js'
import { isHalfApplied, withoutOtherEdits } from '../reconcile/validation/other-edits.js'

export interface CertificateRow {
  /** Undefined for the credentials on this computer. */
  machine?: string
  /** Path of the file on the machine, or name of the credential. */
  name: string
  subject: string
  /** ISO 8601, UTC. */
  notAfter: string
  /** Whole days, rounded down. Negative after the expiry. */
  daysLeft: number
  isAuthority: boolean
}

const dayMs = 86_400_000

const toCertificateRow = (machine: string, { path, pem }: CertificateFile): CertificateRow => {
  const { subject, validTo, ca } = new X509Certificate(pem)
  const notAfterMs = Date.parse(validTo)
  return {
    machine,
    name: path,
    subject: subject.split('\n').join(', '),
    notAfter: new Date(notAfterMs).toISOString(),
    daysLeft: Math.floor((notAfterMs - Date.now()) / dayMs),
    isAuthority: ca,
  }
}

const listMachineCertificates = async (machine: Machine): Promise<CertificateRow[]> =>
  (await readCertificateFiles(machine)).map((file) => toCertificateRow(machine.name, file))

/**
 * Lists the certificates on all machines and on this computer, ordered by expiry. Emits a warning
 * for each machine that does not respond.
 */
export const listCertificates = (
  file: string | undefined,
  options: CommandOptions,
): Promise<CertificateRow[]> =>
  withReadOnlySession(file, options, async ({ cluster, fleet, pki, credentials }) => {
    if (!credentials) throw problemError('cluster-not-built', { cluster: cluster.name })

    const queries = cluster.machines.map(async ({ name, address }) =>
      listMachineCertificates(fleet.machine(name)).catch((error: unknown) => {
        const data = { address, reason: describeError(error) }
        const cause = isSshRefusal(error)
          ? error.problem
          : problem('machine-unreachable', data, { machine: name })
        options.emit({ type: 'warned', problem: { ...cause, severity: 'warning' } })

        return []
      }),
    )

    const localCertificates = (await pki?.expiry()) ?? []
    const operatorRows = localCertificates
      .filter(({ name }) => name.startsWith('operator/'))
      .map((row) => ({ ...row, subject: 'credentials of this computer', isAuthority: false }))
    const machineRows = (await Promise.all(queries)).flat()

    return [...machineRows, ...operatorRows].sort((a, b) => a.notAfter.localeCompare(b.notAfter))
  })

/**
 * Renews all certificates, those of the CAs only in their last year, and installs them on one
 * machine after another. After an interruption, the next change of the cluster installs the rest.
 */
export const renewCertificates = async (
  file: string | undefined,
  options: ApplyOptions,
): Promise<ApplyResult> => {
  const fileTarget = await findTarget(file, options.emit)
  const completesChange = await isHalfApplied(fileTarget)
  const target = completesChange ? fileTarget : await withoutOtherEdits(fileTarget, options.emit)

  const edit: KeyEdit = async (pki, emit) => {
    await renewExpiringCAs(lifetimes.warnCAMs)(pki, emit)
    await renewLeaves(pki, Date.now())
  }

  const intent = { file, onlyRenews: !completesChange }
  const command = buildApplyCommand('certs renew', intent, { inFile: target.cluster, edit })
  return runChange(command, target, options)
}
