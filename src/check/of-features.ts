// Made by scripts/generate-docs. Do not edit.
import { hostedChecks } from '../features/hosted/check.js'

export const featureChecks = [hostedChecks].flat()
