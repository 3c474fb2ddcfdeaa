import type { CodeEntries } from '../problem.js'

/** Q431: machines that are fenced. */
export const fenceCodes = {
  'Q4310 fenced-machine-runs': {
    title: 'Machine to be fenced still runs',
    message: '{machine} is not fenced, because {sign}',
    remedy:
      'turn it off and run the same command again. To move the pods of a working machine: quorate machine drain {machine}',
    explain: `A fence starts pods on other nodes without waiting for the previous ones to terminate.
If those still run, both write to the same volumes. Nothing was changed.`,
    exit: 1,
  },
  'Q4311 fence-not-released': {
    title: 'Pods or volumes of a fenced machine remain',
    message:
      '{node} is fenced, but after {minutes} minutes without progress Kubernetes has not released: {open}',
    remedy:
      'check the finalizers of these pods, and the storage driver: quorate kubectl get volumeattachments. Then run the same command again',
    explain: `The controller manager deletes the pods of a node that is not Ready and has the taint
node.kubernetes.io/out-of-service, and asks the storage driver to detach their volumes. The taint
stays.`,
    exit: 5,
  },
  'Q4312 fenced-machine-not-back': {
    title: 'Fenced machine is not back',
    message: '{machine} stays fenced, because {reason}',
    remedy:
      'start or reboot the machine (in a lab: quorate up), and run the same command again. If it is lost: quorate machine replace {machine}',
    explain: `quorate removes the taint of a fenced machine only after its node is Ready and no
container of a released pod runs there. Otherwise the same pod could run twice.`,
    exit: 1,
  },
} satisfies CodeEntries
