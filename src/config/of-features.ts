// Made by scripts/generate-docs. Do not edit.
import { addonManifests, addonCharts, policiesNeedRouted } from '../features/addons/config.js'
import { nodePorts, hostedMembers, hostedService, endpointIsFree, hostedNetwork, hostIsAvailable } from '../features/hosted/config.js'
import { metricsPossible } from '../features/metrics/config.js'

export const featureRules = [addonManifests, addonCharts, policiesNeedRouted, nodePorts, hostedMembers, hostedService, endpointIsFree, hostedNetwork, hostIsAvailable, metricsPossible].flat()
