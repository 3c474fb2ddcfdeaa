import type { Program } from '../program.js'
import { addressRules } from './address-rules.js'
import { cibReader } from './cib.js'
import { quorumRules } from './quorum-rules.js'

export const pacemaker: Program = { ...cibReader, rules: [...quorumRules, ...addressRules] }
