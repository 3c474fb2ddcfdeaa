import type { Analyzer } from '../analyzer.js'
import { addressRules } from './address-rules.js'
import { cibReader } from './cib.js'
import { quorumRules } from './quorum-rules.js'

export const pacemakerAnalyzer: Analyzer = {
  ...cibReader,
  rules: [...quorumRules, ...addressRules],
}
