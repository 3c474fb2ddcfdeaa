// Made by scripts/generate-docs. Do not edit.
import { addonChecks } from '../features/addons/check.js'
import { fastFailoverChecks } from '../features/fast-failover/check.js'
import { hostedChecks } from '../features/hosted/check.js'

export const featureChecks = [addonChecks, fastFailoverChecks, hostedChecks].flat()
