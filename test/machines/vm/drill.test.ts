import { describe, expect, it } from 'vitest'
import type { DrillReport } from '../../../src/drill/report/drill-report.js'
import { expectFaultsVerified } from '../../support/drill/verified-faults.js'
import { ordinaryComputer } from '../../support/vm/computer.js'
import { ensureKernel } from '../../support/vm/kernel.js'
import { denials } from '../../support/vm/machine.js'

/**
 * Faults that depend on the computer: on its control groups, its systemd-nspawn, and its loop
 * devices.
 */
const faults = [
  'proxy-kill',
  'etcd-disk-hang',
  'holder-reboot',
  'holder-freeze',
  'control-plane-power',
]

describe('a drill on a computer with systemd and cgroup v2', () => {
  // In real time, the requests of a drill would overload a machine without hardware support.
  const { attempt, sh } = ordinaryComputer(ensureKernel(), { kvm: 1, 'user-mode': 8, emulated: 20 })

  it('starts with the default cluster', async () => {
    expect(await sh('./quorate up --plain')).toMatch(
      /7 machines[\s\S]* (\d+) of \1 necessary checks pass/,
    )
  })

  it('injects, verifies and reverts each fault, and no write is lost', async () => {
    // Exit status 4: an outage was too long, which depends on the load of this computer.
    await sh(
      `./quorate drill --only ${faults.join()} --out /srv/quorate/drill --plain || [ $? = 4 ]`,
    )

    const { output } = await attempt('cat /srv/quorate/drill/report.json')
    expectFaultsVerified(JSON.parse(output) as DrillReport, faults)
  })

  it('leaves a healthy cluster', async () => {
    await sh('./quorate check && ./quorate down')
    expect(await sh(denials)).toBe('')
  })
})
