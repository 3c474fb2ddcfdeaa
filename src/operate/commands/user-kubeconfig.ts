import { pasteable } from '../../machine/process.js'
import { problemError } from '../../model/problem.js'
import { commonNames, readCAs } from '../../pki/authorities.js'
import { adminGroup } from '../../pki/subjects.js'
import {
  issueKubeconfig,
  type UserKubeconfig,
  type UserRequest,
  userOf,
} from '../../pki/user-kubeconfig.js'
import { findRunning } from '../access/target.js'
import type { CommandOptions } from '../options.js'
import { requireNotObserved } from '../state/observed.js'
import { kubeconfig } from './kubectl.js'

export interface IssuedKubeconfig extends UserKubeconfig {
  /** The arguments of kubectl that let the user read a namespace. Absent for an administrator. */
  binding?: string
}

/**
 * Signs a client certificate on this computer. Throws invalid-usage, cluster-not-built,
 * authority-expired.
 */
export const userKubeconfig = async (
  file: string | undefined,
  request: UserRequest,
  options: CommandOptions,
): Promise<IssuedKubeconfig> => {
  const user = userOf(request)
  const admin = await kubeconfig(file, options)
  const { state } = await findRunning(file, () => {})
  await requireNotObserved(state)

  const { certificates } = await readCAs(state.pki)
  const issued = await issueKubeconfig(user, admin.text, certificates.ca, Date.now())
  if (Date.parse(issued.expires) <= Date.now()) {
    throw problemError('authority-expired', { name: commonNames.ca, date: issued.expires })
  }
  if (user.groups.includes(adminGroup)) return issued

  const [group] = user.groups
  const subject = group === undefined ? `--user=${user.name}` : `--group=${group}`
  const name = `${group ?? user.name}-view`.replace(/[/%]/g, '-')

  return {
    ...issued,
    binding: pasteable([
      'create',
      'rolebinding',
      name,
      '--clusterrole=view',
      subject,
      '--namespace=default',
    ]),
  }
}
