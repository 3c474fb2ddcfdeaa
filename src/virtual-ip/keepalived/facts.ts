// Reads keepalived's state on a load balancer. The `standby` fact is `ready`, or the reason why the
// machine cannot take the virtual IP.

import type { VipFactsCollector } from '../facts.js'

/** keepalived checks the proxy every one or two seconds, so a gap this long means that it hangs. */
const hungAfterSeconds = 15

export const facts: VipFactsCollector = {
  script: 'virtual-ip/keepalived/facts.sh',
  parameters: ({ observed }, machine) => ({
    keepalived: observed
      ? (observed.machines[machine]?.keepalived?.unit ?? 'keepalived')
      : 'keepalived.service',
  }),
  waitsMs: 0,
  // Scripts from earlier quorate versions record neither the state nor the time of the health
  // check, so missing lines count as healthy.
  parse: (lines, { holds }) => {
    const [unitState] = lines('keepalived')
    const secondsSinceCheck = Number(lines('checked')[0] ?? 0)
    if (!unitState) return {}
    if (unitState !== 'active' && unitState !== 'reloading') {
      return { standby: `keepalived is ${unitState}`, vrrpState: 'STOP' }
    }
    if (lines('fault').length > 0) {
      return { standby: 'keepalived is in the state FAULT', vrrpState: 'FAULT' }
    }

    return {
      standby:
        secondsSinceCheck > hungAfterSeconds
          ? `keepalived hangs since ${secondsSinceCheck} s`
          : 'ready',
      vrrpState: holds ? 'MASTER' : 'BACKUP',
    }
  },
  ready: 'virtual-ip/keepalived/ready.sh',
  startup: { files: [], validator: 'keepalived --config-test' },
}
