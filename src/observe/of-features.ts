// Made by scripts/generate-docs. Do not edit.
import { hostedParts } from '../features/hosted/observe.js'

export const featureParts = { ...hostedParts }
