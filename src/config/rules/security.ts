import {
  findUserAuthenticationFlag,
  isHardened,
  listUserApiServerFlags,
} from '../../features/hardening/model.js'
import { errorAt, warningAt } from '../finding.js'
import type { Rule } from './rule.js'

const path = ['spec', 'security', 'profile']

const protectionByFlag: Record<string, string> = {
  'admission-control-config-file': 'the Pod Security default and the limit for events',
  'enable-admission-plugins': 'the admission plugins',
}

/** Warns of API server flags that override a protection of the hardened security profile. */
export const hardenedProfile: Rule = ({ cluster }) => {
  if (cluster.hosted && cluster.security?.encryptSecrets) {
    return [errorAt('profile-needs-machines', ['spec', 'security', 'encryptSecrets'])]
  }
  if (!isHardened(cluster)) return []
  if (cluster.hosted) return [errorAt('profile-needs-machines', path)]

  return listUserApiServerFlags(cluster).flatMap((flag) => {
    const replacedFeature =
      flag === findUserAuthenticationFlag(cluster)
        ? 'the limit for anonymous requests'
        : protectionByFlag[flag]
    return replacedFeature
      ? [warningAt('profile-partly-replaced', path, { flag, what: replacedFeature })]
      : []
  })
}
