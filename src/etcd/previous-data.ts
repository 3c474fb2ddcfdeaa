// When a machine rejoins etcd, its old data directory is set aside. If `quorate recover` rebuilt
// the cluster without that machine, the directory may hold writes that the cluster lost. This file
// detects that and builds the warning.

import { describeError } from '../base/describe-error.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import type { Emit } from '../model/event.js'
import { problem } from '../model/problem.js'
import { guestFile } from '../package.js'
import type { MemberClient } from './access.js'
import { isUsableCopy, parseDataCopy } from './data-copies.js'

/**
 * guest/etcd/recover.sh stores the revision of the recovered data under this key. Earlier versions
 * of quorate left its value empty.
 */
const recoveryKey = 'quorate/recovery'
/**
 * A recovery raises the revision by at least twice this number. Data that is further ahead of the
 * recovered revision was therefore written after the recovery.
 */
const maxRevisionLead = 500_000_000

/**
 * Reads the revision by starting etcd on a copy of the data, because the database file alone may be
 * missing the last writes.
 */
const readRevision = async (machine: Machine, directory: string): Promise<number> => {
  const helperScripts = {
    commit_log: guestFile('etcd/commit-log.pl'),
    raise_revision: guestFile('etcd/raise-revision.pl'),
  }
  const parameters = {
    data_dir: directory,
    port: 23790,
    revision: 0,
    aside: 'unused',
    ...helperScripts,
  }

  const script = guestScript('etcd/recover.sh', parameters, 'faults/functions.sh')
  const { stdout } = await machine.sh(`${script}\nexamine`, { timeoutMs: 900_000 })

  const copy = parseDataCopy(machine.name, stdout)
  if (copy && !isUsableCopy(copy)) throw new Error(copy.reason)

  return copy?.revision ?? 0
}

/**
 * Inspects the data of a previous member that was set aside in `directory`. Returns a warning event
 * that says whether it has writes that the last recovery lost.
 */
export const evaluatePreviousData = async (
  machine: Machine,
  directory: string,
  client: Pick<MemberClient, 'range'> | undefined,
): Promise<Parameters<Emit>[0]> => {
  const buildWarning = (detail: string): Parameters<Emit>[0] => ({
    type: 'note',
    level: 'warning',
    text: `its previous etcd data is now in ${directory}. ${detail}`,
    machine: machine.name,
  })

  const pruneHint = 'To delete it: quorate set-aside prune'
  const mayBeNewerHint =
    'If the cluster was recovered without this machine, that data can be newer than the recovered one'

  try {
    if (!client) return buildWarning(mayBeNewerHint)

    const [record] = (await client.range(recoveryKey)).kvs
    if (!record) return buildWarning(pruneHint)

    const recoveredRevision = Number(record.value.toString())
    if (!recoveredRevision) return buildWarning(mayBeNewerHint)

    const revision = await readRevision(machine, directory)
    const isWrittenAfterRecovery = revision - recoveredRevision > maxRevisionLead
    if (revision <= recoveredRevision || isWrittenAfterRecovery) {
      return buildWarning(`It has no write that the recovery lost. ${pruneHint}`)
    }

    const options = { machine: machine.name, severity: 'warning' } as const
    return {
      type: 'warned',
      problem: problem(
        'etcd-data-newer',
        { revision, recovered: recoveredRevision, folder: directory },
        options,
      ),
    }
  } catch (error) {
    // The member must join in any case, and its data is safe.
    return buildWarning(`${mayBeNewerHint}. It could not be inspected: ${describeError(error)}`)
  }
}
