import { formatShellCommand } from '../../machine/process.js'
import { problemError } from '../../model/problem.js'
import { commonNames, readCAs } from '../../pki/cas.js'
import { adminGroup } from '../../pki/subjects.js'
import {
  issueKubeconfig,
  parseUserRequest,
  type UserKubeconfig,
  type UserRequest,
} from '../../pki/user-kubeconfig.js'
import { findRunningTarget } from '../access/find-target.js'
import type { CommandOptions } from '../options.js'
import { requireNotObserved } from '../state/observed.js'
import { kubeconfig } from './kubectl.js'

export interface IssuedKubeconfig extends UserKubeconfig {
  /** The arguments of kubectl that let the user read a namespace. Absent for an administrator. */
  binding?: string
}

/**
 * Issues a kubeconfig for a user, with a locally signed client certificate. Throws invalid-usage,
 * cluster-not-built, authority-expired.
 */
export const userKubeconfig = async (
  file: string | undefined,
  request: UserRequest,
  options: CommandOptions,
): Promise<IssuedKubeconfig> => {
  const user = parseUserRequest(request)
  const adminConfig = await kubeconfig(file, options)
  const { state } = await findRunningTarget(file, () => {})
  await requireNotObserved(state)

  const { certificates } = await readCAs(state.pki)
  const userConfig = await issueKubeconfig(user, adminConfig.text, certificates.ca, Date.now())
  if (Date.parse(userConfig.expires) <= Date.now()) {
    throw problemError('authority-expired', { name: commonNames.ca, date: userConfig.expires })
  }
  if (user.groups.includes(adminGroup)) return userConfig

  const [group] = user.groups
  const subject = group === undefined ? `--user=${user.name}` : `--group=${group}`
  const name = `${group ?? user.name}-view`.replace(/[/%]/g, '-')

  const args = ['create', 'rolebinding', name, '--clusterrole=view', subject, '--namespace=default']
  return { ...userConfig, binding: formatShellCommand(args) }
}
