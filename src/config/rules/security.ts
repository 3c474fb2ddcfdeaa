import {
  findUserAuthenticationFlag,
  isHardened,
  listUserApiServerFlags,
} from '../../features/hardening/model.js'
import { errorAt, warningAt } from '../finding.js'
import type { Rule } from './rule.js'

const path = ['spec', 'security', 'profile']

const replacedBy: Record<string, string> = {
  'encryption-provider-config': 'the encryption of Secrets',
  'admission-control-config-file': 'the Pod Security default and the limit for events',
  'enable-admission-plugins': 'the admission plugins',
}

/** The user's flags win, so the profile then does less than its name says. */
export const hardenedProfile: Rule = ({ cluster }) => {
  if (!isHardened(cluster)) return []
  if (cluster.hosted) return [errorAt('profile-needs-machines', path)]

  return listUserApiServerFlags(cluster).flatMap((flag) => {
    const replacedFeature =
      flag === findUserAuthenticationFlag(cluster)
        ? 'the limit for anonymous requests'
        : replacedBy[flag]
    return replacedFeature
      ? [warningAt('profile-partly-replaced', path, { flag, what: replacedFeature })]
      : []
  })
}
