import type { Facts } from '../facts.js'

/** keepalived starts its health check of the proxy every one or two seconds. */
const silentS = 15

export const facts: Facts = {
  script: 'virtual-ip/keepalived/facts.sh',
  parameters: ({ observed }, machine) => ({
    keepalived: observed
      ? (observed.machines[machine]?.keepalived?.unit ?? 'keepalived')
      : 'keepalived.service',
  }),
  waitsMs: 0,
  // Scripts that an earlier version of quorate installed record neither the state nor the time of
  // the health check.
  parse: (lines, { holds }) => {
    const [unit] = lines('keepalived')
    const checkedS = Number(lines('checked')[0] ?? 0)
    if (!unit) return {}
    if (unit !== 'active' && unit !== 'reloading') {
      return { standby: `keepalived is ${unit}`, vrrpState: 'STOP' }
    }
    if (lines('fault').length > 0) {
      return { standby: 'keepalived is in the state FAULT', vrrpState: 'FAULT' }
    }

    return {
      standby: checkedS > silentS ? `keepalived hangs since ${checkedS} s` : 'ready',
      vrrpState: holds ? 'MASTER' : 'BACKUP',
    }
  },
  ready: 'virtual-ip/keepalived/ready.sh',
  startup: { files: [], validator: 'keepalived --config-test' },
}
