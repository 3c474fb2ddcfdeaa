import type { CodeEntries } from '../problem.js'

/** Q80: the input of doctor. Its findings have rules instead of codes. */
export const doctorCodes = {
  'Q8001 doctor-path-unreadable': {
    title: 'A path cannot be read',
    message: 'cannot read "{path}": {reason}',
    remedy: 'correct the path, or copy the files to a directory that you may read',
    explain: `doctor takes files and directories on this computer. It inspects nothing if one of
them is missing, because a result without that path would look better than it is.`,
    exit: 2,
  },
  'Q8002 doctor-input-too-large': {
    title: 'Too much to inspect',
    message: 'the given paths hold more than {limit}',
    remedy:
      'name only the directories with configuration, such as /etc/haproxy /etc/keepalived /etc/kubernetes',
    explain: `doctor counts files and their sizes before it reads one, and refuses a directory that
is too large to be configuration.`,
    exit: 2,
  },
  'Q8003 doctor-examined-nothing': {
    title: 'Nothing was inspected',
    message: 'doctor found no configuration that it can inspect',
    remedy:
      'name files of haproxy, nginx, keepalived, Corosync, Pacemaker, etcd, systemd or kubeadm, static pod manifests or kubeconfigs; or run quorate doctor --ssh HOST',
    explain: `The output names each file with the reason. doctor recognises files by their content
and name. A file does not count if a template hides a part of it, or if no backend was recognised as
the API. Then inspect the file that is rendered from the template, or add --api-backend NAME.`,
    exit: 2,
  },
  'Q8004 unknown-doctor-rule': {
    title: 'Unknown rule',
    message: 'doctor has no rule {rule}',
    remedy: '{guess}quorate explain rules lists all',
    explain: `Each finding of doctor names its rule, such as etcd/quorum. etcd/* stands for all
rules of that component.`,
    exit: 2,
  },
} satisfies CodeEntries
