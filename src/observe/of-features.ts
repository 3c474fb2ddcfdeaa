// Made by scripts/generate-docs. Do not edit.
import { addonParts } from '../features/addons/observe.js'
import { fastFailoverParts } from '../features/fast-failover/observe/parts.js'
import { hostedParts } from '../features/hosted/observe.js'

export const featureParts = { ...addonParts, ...fastFailoverParts, ...hostedParts }
