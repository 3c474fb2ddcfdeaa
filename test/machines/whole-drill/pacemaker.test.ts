import { it } from 'vitest'
import { reachabilityFaults, readExampleSpec, setUpDrillLab } from '../../support/drill/drilled.js'

const drill = setUpDrillLab('t-whole-pacemaker', readExampleSpec('pacemaker'))

it('three machines with Pacemaker pass the faults of the virtual IP', async () => {
  await drill(
    ...reachabilityFaults,
    'proxy-freeze',
    'proxy-stop',
    'corosync-kill',
    'pacemaker-kill',
    'pacemaker-stop',
    'holder-isolated',
    'corosync-holder-cut',
    'corosync-pair-cut',
    'corosync-all-cut',
    'holder-power',
    'holder-reboot',
    'holder-freeze',
  )
})
