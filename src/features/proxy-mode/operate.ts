import type { Session } from '../../operate/access/session.js'
import type { Contribution } from '../../operate/change/contribution.js'
import { possibleFiles } from '../../operate/state/applied.js'
import { proxyModeOf, usesIptables } from './model.js'
import { proxyModeStage } from './plan.js'
import { removePreviousProxyRules } from './steps.js'

/** The phase after kube-proxy has changed to nftables. */
export const previousProxyMode = async ({ cluster, state }: Session): Promise<Contribution> =>
  proxyModeOf(cluster) === 'nftables' && (await possibleFiles(state)).some(usesIptables)
    ? { stages: [proxyModeStage], work: { 'takeover/proxy-rules': removePreviousProxyRules } }
    : {}
