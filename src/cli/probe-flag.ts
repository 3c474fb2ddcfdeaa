import type { CommandInput, FlagSpec } from './command.js'

export const probeFlag: FlagSpec = {
  flags: '--probe <url>',
  about:
    'Also measure your application: a Service such as http://web.default.svc/ or tcp://db.shop.svc:5432, or any address; repeatable',
  kind: 'list',
}

export const parseProbeFlag = ({ flags }: CommandInput): { probes?: readonly string[] } =>
  Array.isArray(flags.probe) ? { probes: flags.probe } : {}
