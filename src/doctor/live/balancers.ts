import type { SurveyedHost } from '../../model/survey.js'
import { vrrpInstancesOf } from '../keepalived/instances.js'
import type { VrrpInstance } from '../keepalived/summary.js'
import { pacemakerHasEndpoint } from '../pacemaker/hosts.js'
import { apiProxiesOf } from '../proxy/api-proxies.js'
import type { ApiProxy } from '../proxy/summary.js'
import type { Known } from './topology.js'

/** The instance of keepalived on a host that has the address of the endpoint. */
export const instanceOn = ({ endpoint }: Known, { files }: SurveyedHost): VrrpInstance | undefined =>
  vrrpInstancesOf(files).find(({ addresses }) => addresses.includes(endpoint?.address ?? ''))

/** The program on a host that moves the address of the endpoint. */
export const moverOn = (survey: Known, host: SurveyedHost): 'keepalived' | 'pacemaker' | undefined => {
  if (instanceOn(survey, host)) return 'keepalived'
  return pacemakerHasEndpoint(survey, host) ? 'pacemaker' : undefined
}

/** The proxy on a host for the endpoint. A host can have further ones, for other clusters. */
export const proxyOn = ({ endpoint }: Known, { files }: SurveyedHost): ApiProxy | undefined => {
  const all = apiProxiesOf(files)
  const at = (address: string | undefined): ApiProxy | undefined =>
    all.find(({ listeners }) => listeners.some((one) => one.address === address && one.port === endpoint?.port))
  return at(endpoint?.address) ?? at('*') ?? (all.length === 1 ? all[0] : undefined)
}
