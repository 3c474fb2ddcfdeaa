import type { CodeEntries } from '../../model/problem.js'

/** Problems with the hardened security profile. */
export const hardeningCodes = {
  'Q1780 profile-needs-machines': {
    title: 'No hardened profile for a hosted control plane',
    message:
      'the hardened profile and encryptSecrets need control planes on machines, and this one is hosted',
    remedy: 'remove spec.security, and set the flags that you need in spec.controlPlane',
    explain: `The control planes keep the audit log on their disks, and the keys of Secrets for
other operators and for backups. The pods of a hosted control plane can do neither. Their host
cluster can have the profile.`,
    exit: 2,
  },
  'Q1781 profile-partly-replaced': {
    title: 'A flag replaces a part of the hardened profile',
    message: 'your API server flag {flag} replaces {what} of the hardened profile',
    remedy: 'make sure that your setting protects the cluster as well, or remove the flag',
    explain: 'Your own flags always win. The other parts of the profile still apply.',
    exit: 2,
  },
  'Q7109 external-ips-frozen': {
    title: 'Services with externalIPs',
    message:
      'with the hardened profile, {names} keep their externalIPs, but cannot get others or be created again',
    remedy:
      'use the type LoadBalancer, or add the flag disable-admission-plugins: DenyServiceExternalIPs for the API server',
    explain: `Whoever can set externalIPs can receive the traffic of all pods to any address. So the
profile enables the admission plugin DenyServiceExternalIPs.`,
    exit: 1,
  },
} satisfies CodeEntries
