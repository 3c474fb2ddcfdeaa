// Made by scripts/generate-docs. Do not edit.
import { addonSettings } from '../../features/addons/settings.js'
import { fastFailoverSettings } from '../../features/fast-failover/settings.js'
import { metricsSettings } from '../../features/metrics/settings.js'

export const featureSettings = { ...addonSettings, ...fastFailoverSettings, ...metricsSettings }
