import { describeError } from '../base/reason.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import type { Emit } from '../model/event.js'
import { problem } from '../model/problem.js'
import { guestFile } from '../package.js'
import type { MemberClient } from './access.js'
import { isUsable, parseCopy } from './copies.js'

/**
 * guest/etcd/recover.sh stores the revision of the recovered data under this key. Earlier versions
 * of quorate left its value empty.
 */
const recoveryKey = 'quorate/recovery'
/**
 * A recovery raises the revision by at least twice as much, so data with a larger lead was written
 * after it.
 */
const largestLead = 500_000_000

/** Starts etcd with a copy of the data, because its database file may lack the last writes. */
const revisionOf = async (machine: Machine, directory: string): Promise<number> => {
  const programs = {
    commit_log: guestFile('etcd/commit-log.pl'),
    raise_revision: guestFile('etcd/raise-revision.pl'),
  }
  const parameters = { data_dir: directory, port: 23790, revision: 0, aside: 'unused', ...programs }

  const { stdout } = await machine.sh(
    `${guestScript('etcd/recover.sh', parameters, 'faults/functions.sh')}\nexamine`,
    {
      timeoutMs: 900_000,
    },
  )

  const copy = parseCopy(machine.name, stdout)
  if (copy && !isUsable(copy)) throw new Error(copy.reason)

  return copy?.revision ?? 0
}

/**
 * Returns the warning for data of a previous member that is now in `folder`: whether it has writes
 * that the last recovery has lost.
 */
export const evaluatePreviousData = async (
  machine: Machine,
  folder: string,
  client: Pick<MemberClient, 'range'> | undefined,
): Promise<Parameters<Emit>[0]> => {
  const note = (more: string): Parameters<Emit>[0] => ({
    type: 'note',
    level: 'warning',
    text: `its previous etcd data is now in ${folder}. ${more}`,
    machine: machine.name,
  })

  const prune = 'To delete it: quorate set-aside prune'
  const unknown =
    'If the cluster was recovered without this machine, that data can be newer than the recovered one'

  try {
    if (!client) return note(unknown)

    const [record] = (await client.range(recoveryKey)).kvs
    if (!record) return note(prune)

    const recovered = Number(record.value.toString())
    if (!recovered) return note(unknown)

    const revision = await revisionOf(machine, folder)
    if (revision <= recovered || revision - recovered > largestLead) {
      return note(`It has no write that the recovery lost. ${prune}`)
    }

    const where = { machine: machine.name, severity: 'warning' } as const
    return {
      type: 'warned',
      problem: problem('etcd-data-newer', { revision, recovered, folder }, where),
    }
  } catch (error) {
    // The member must join in any case, and its data is safe.
    return note(`${unknown}. It could not be examined: ${describeError(error)}`)
  }
}
