import type { SshAccess } from '../model/cluster.js'
import type { CommandInput, FlagSpec } from './command.js'

/** For commands that log in to hosts without a cluster file. */
export const loginFlags: readonly FlagSpec[] = [
  {
    flags: '--identity <file>',
    about: 'Private key for SSH; by default what ssh_config and the agent offer',
  },
  { flags: '--known-hosts <file>', about: 'known_hosts file; by default your own' },
  {
    flags: '--jump <host>',
    about: 'Jump host (bastion) before all machines, as for ssh -J; by default that of ssh_config',
  },
]

export const parseLoginFlags = ({
  flags: { identity, knownHosts, jump },
}: CommandInput): Pick<SshAccess, 'identityFile' | 'knownHostsFile' | 'jump'> => ({
  ...(typeof identity === 'string' ? { identityFile: identity } : {}),
  ...(typeof knownHosts === 'string' ? { knownHostsFile: knownHosts } : {}),
  ...(typeof jump === 'string' ? { jump } : {}),
})
