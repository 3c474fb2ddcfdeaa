import type { Program } from '../program.js'
import { ipvsRules } from './ipvs-rules.js'
import { peerRules } from './peer-rules.js'
import { proxyRules } from './proxy-rules.js'
import { keepalivedReader } from './reader.js'
import { startRules } from './start-rules.js'
import { timingRules } from './timing-rules.js'
import { trackingRules } from './tracking-rules.js'
import { weightRules } from './weight-rules.js'

export const keepalived: Program = {
  ...keepalivedReader,
  rules: [...startRules, ...trackingRules, ...weightRules, ...timingRules, ...peerRules, ...proxyRules, ...ipvsRules],
}
