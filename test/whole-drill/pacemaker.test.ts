import { it } from 'vitest'
import { drilledLab, exampleSpec, ofReach } from './drilled.js'

const drill = drilledLab('t-whole-pacemaker', exampleSpec('pacemaker'))

it('three machines with Pacemaker pass the faults of the virtual IP', async () => {
  await drill(
    ...ofReach,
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
