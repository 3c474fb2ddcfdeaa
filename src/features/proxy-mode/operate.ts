import type { Session } from '../../operate/access/session.js'
import type { Contribution } from '../../operate/change/contribution.js'
import { possibleFiles } from '../../operate/state/applied.js'
import { proxyModeOf, usesIptables } from './model.js'
import { proxyModeStage } from './plan.js'
import { removePreviousProxyRules } from './steps.js'

/** Adds the phase that removes the old rules after kube-proxy has changed to nftables. */
export const previousProxyMode = async ({ cluster, state }: Session): Promise<Contribution> => {
  if (proxyModeOf(cluster) !== 'nftables') return {}

  const files = await possibleFiles(state)
  if (!files.some(usesIptables)) return {}

  return { stages: [proxyModeStage], work: { 'takeover/proxy-rules': removePreviousProxyRules } }
}
