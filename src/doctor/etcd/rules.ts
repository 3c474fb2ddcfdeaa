import { etcdElectionMs } from '../../config/outage/etcd.js'
import { seriousOutageMs, spanText } from '../finding.js'
import { written } from '../formats/command-line.js'
import { booleanOf, placeOfSetting } from '../formats/setting.js'
import { isLoopback, isPlainOnNetwork, isWildcard } from '../formats/url.js'
import type { Program, Rule } from '../program.js'
import { broken, commentInValue, setTwice } from './broken.js'
import { lacks, membersOf, urlsIn, valueIn } from './member.js'
import { noFounder, peerMismatch } from './peers.js'
import { quorum } from './quorum.js'
import { etcdReader, type Member } from './reader.js'
import { networkDisk } from './storage.js'

const listeners = [
  { name: 'listen-client-urls', prefix: '', who: 'clients' },
  { name: 'listen-peer-urls', prefix: 'peer-', who: 'peers' },
] as const

const tlsLines = (member: Member, prefix: string, settings: Record<string, string>): string[] =>
  member.form === 'yaml'
    ? [`${prefix || 'client-'}transport-security:`, ...Object.entries(settings).map(([name, value]) => `  ${name}: ${value}`)]
    : Object.entries(settings).map(([name, value]) => written(member, prefix + name, value))

const verifying = { 'trusted-ca-file': '/etc/etcd/pki/ca.crt', 'client-cert-auth': 'true' }

const plainHttp: Rule = {
  id: 'etcd/plain-http',
  title: 'etcd is open to the network without TLS',
  explanation: `etcd holds all Secrets of the cluster, and the permissions of Kubernetes do not apply to it. Use TLS with client certificates
for clients and for peers. Plain HTTP on loopback is not reported.`,
  *check(site) {
    for (const member of membersOf(site))
      for (const { name, prefix, who } of listeners) {
        const setting = member.flags.get(name)
        if (!setting || !urlsIn(member, name).some(isPlainOnNetwork)) continue
        const file = `/etc/etcd/pki/${prefix ? 'peer' : 'server'}`
        yield {
          ...placeOfSetting(setting),
          message: `etcd serves ${who} on the network without TLS.`,
          consequence: prefix
            ? 'Anybody on this network can read what the members replicate, Secrets included, and pose as a member.'
            : 'Anybody who reaches this port can read all Secrets and change the cluster.',
          harm: 'exposes-data',
          correction: [
            written(member, name, setting.value.replaceAll('http://', 'https://')),
            ...tlsLines(member, prefix, { 'cert-file': `${file}.crt`, 'key-file': `${file}.key`, ...verifying }),
            prefix
              ? '# Also change the advertised URLs; in a running cluster, with etcdctl member update.'
              : '# Also change advertise-client-urls, and --etcd-servers of the API servers.',
          ],
        }
      }
  },
}

const anyClient: Rule = {
  id: 'etcd/any-client',
  title: 'etcd asks its clients for no certificate',
  explanation: `TLS alone only encrypts. etcd verifies clients if it has trusted-ca-file. This is a warning because the files do not show
whether etcd's own users and passwords are switched on; the API server cannot use those passwords.`,
  *check(site) {
    for (const member of membersOf(site)) {
      const setting = member.flags.get('listen-client-urls')
      const isOpen = urlsIn(member, 'listen-client-urls').some(({ scheme, host }) => scheme === 'https' && !isLoopback(host))
      if (
        !setting ||
        !isOpen ||
        !lacks(member, 'trusted-ca-file') ||
        member.flags.has('ca-file') ||
        booleanOf(valueIn(member, 'client-cert-auth'))
      )
        continue
      yield {
        ...placeOfSetting(setting),
        message: 'etcd accepts clients without a certificate.',
        consequence: "Unless etcd's own authentication is on, anybody who reaches this port can read all Secrets.",
        correction: tlsLines(member, '', verifying),
      }
    }
  },
}

const noLoopback: Rule = {
  id: 'etcd/no-loopback',
  title: 'etcd does not listen on loopback',
  explanation: `etcdctl connects to 127.0.0.1:2379 unless it gets --endpoints. A healthy member without that address looks dead to such a command.`,
  *check(site) {
    for (const member of membersOf(site)) {
      const setting = member.flags.get('listen-client-urls')
      const urls = urlsIn(member, 'listen-client-urls')
      if (!setting || !urls[0]?.scheme || urls.some(({ host }) => isLoopback(host) || isWildcard(host))) continue
      yield {
        ...placeOfSetting(setting),
        message: 'etcd does not listen for clients on 127.0.0.1.',
        consequence: 'On this machine, etcdctl without --endpoints reports a healthy member as unreachable.',
        correction: [written(member, 'listen-client-urls', `${setting.value},${urls[0].scheme}://127.0.0.1:${urls[0].port}`)],
      }
    }
  },
}

const slowElection: Rule = {
  id: 'etcd/slow-election',
  title: 'The election of a leader takes long',
  explanation: `When the leader fails, the others wait for one to two election timeouts, and nothing is written meanwhile. The timeout should
be about ten times the round trip between members, and the default of 1000 ms fits one region.`,
  *check(site) {
    for (const member of membersOf(site)) {
      const setting = member.flags.get('election-timeout')
      const electionMs = Number(setting?.value)
      const span = etcdElectionMs({ etcd: { electionMs, heartbeatMs: Number(valueIn(member, 'heartbeat-interval') ?? 100) } })
      if (!setting || !(span.highMs > seriousOutageMs / 2) || electionMs > 50_000) continue
      yield {
        ...placeOfSetting(setting),
        message: `The election timeout is ${electionMs} ms.`,
        consequence: `If the leader of etcd fails, the API is down for ${spanText(span)}.`,
        outages: ['etcd-leader-kill', 'etcd-leader-freeze'].map((fault) => ({ fault, span })),
        correction: [written(member, 'heartbeat-interval', '100'), written(member, 'election-timeout', '1000')],
      }
    }
  },
}

const unsafeData: Rule = {
  id: 'etcd/unsafe-data',
  title: 'A restart can lose data or members',
  explanation: `force-new-cluster is for one start during a recovery: it removes all other members. unsafe-no-fsync and a data directory in
memory or in a temporary folder lose confirmed writes when the machine restarts.`,
  *check(site) {
    for (const member of membersOf(site)) {
      const [force, noSync, folder] = ['force-new-cluster', 'unsafe-no-fsync', 'data-dir'].map((name) => member.flags.get(name))
      if (force && booleanOf(force.value))
        yield {
          ...placeOfSetting(force),
          message: 'force-new-cluster is still set.',
          consequence: 'At its next restart, this member drops all others and goes on alone, with data that diverges from theirs.',
          harm: 'cuts-normal-use',
          correction: ['# Remove this line.'],
        }
      if (noSync && booleanOf(noSync.value))
        yield {
          ...placeOfSetting(noSync),
          message: 'etcd does not wait for its disk.',
          consequence: 'A loss of power can lose confirmed writes.',
          correction: ['# Remove this line.'],
        }
      if (folder && member.form !== 'pod' && /^\/(tmp|run|dev\/shm)(\/|$)/.test(folder.value))
        yield {
          ...placeOfSetting(folder),
          message: 'The data is in a temporary folder.',
          consequence: 'After a reboot, the member can be without data, and then cannot join again by itself.',
          correction: ['# Stop the member and move its data first.', written(member, 'data-dir', '/var/lib/etcd')],
        }
    }
  },
}

export const etcd: Program = {
  ...etcdReader,
  rules: [
    quorum,
    peerMismatch,
    noFounder,
    broken,
    commentInValue,
    setTwice,
    plainHttp,
    anyClient,
    slowElection,
    unsafeData,
    networkDisk,
    noLoopback,
  ],
}
