// Made by scripts/generate-docs. Do not edit.
import { hostedClaims } from '../features/hosted/check.js'

export const featureClaims = [hostedClaims].flat()
