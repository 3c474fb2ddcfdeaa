// Made by scripts/generate-docs. Do not edit.
import { fastFailoverParts } from '../features/fast-failover/observe/parts.js'
import { hostedParts } from '../features/hosted/observe.js'

export const featureParts = { ...fastFailoverParts, ...hostedParts }
