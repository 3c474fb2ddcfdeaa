import { isHardened, ownApiFlags, ownAuthentication } from '../../features/hardening/model.js'
import { doubtful, wrong } from '../finding.js'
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
  if (cluster.hosted) return [wrong('profile-needs-machines', path)]

  return ownApiFlags(cluster).flatMap((flag) => {
    const replacedFeature =
      flag === ownAuthentication(cluster) ? 'the limit for anonymous requests' : replacedBy[flag]
    return replacedFeature
      ? [doubtful('profile-partly-replaced', path, { flag, what: replacedFeature })]
      : []
  })
}
