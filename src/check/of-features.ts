// Made by scripts/generate-docs. Do not edit.
import { fastFailoverChecks } from '../features/fast-failover/check.js'
import { hostedChecks } from '../features/hosted/check.js'

export const featureChecks = [fastFailoverChecks, hostedChecks].flat()
