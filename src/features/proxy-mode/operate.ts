import type { Session } from '../../operate/access/session.js'
import type { Contribution } from '../../operate/change/contribution.js'
import { readPossibleSpecs } from '../../operate/state/applied.js'
import { getKubeProxyMode, usesIptables } from './model.js'
import { proxyModeStage } from './plan.js'
import { removePreviousProxyRules } from './steps.js'

/** Adds the phase that removes the old rules after kube-proxy has changed to nftables. */
export const contributeProxyCleanup = async ({
  cluster,
  state,
}: Session): Promise<Contribution> => {
  if (getKubeProxyMode(cluster) !== 'nftables') return {}

  const recordedSpecs = await readPossibleSpecs(state)
  if (!recordedSpecs.some(usesIptables)) return {}

  return { stages: [proxyModeStage], work: { 'takeover/proxy-rules': removePreviousProxyRules } }
}
