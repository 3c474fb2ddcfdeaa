// Doctor's etcd analyzer, and its rules for TLS, listen addresses, election timing and data safety.

import { etcdElectionMs } from '../../config/outage/etcd.js'
import type { Analyzer, Rule } from '../analyzer.js'
import { confirmFirst } from '../correction.js'
import { formatOutageSpan, seriousOutageMs } from '../finding.js'
import { removeBooleanFlag, setFlags } from '../formats/set-flags.js'
import { locateSetting, parseGoBoolean, type Setting } from '../formats/setting.js'
import { isLoopback, isWildcard } from '../formats/url.js'
import { commentInValue, invalidEtcdSetting, setTwice } from './invalid-settings.js'
import { getMemberUrls, getMemberValue, isFlagUnset, listConfiguredMembers } from './member.js'
import { noFounder, peerMismatch } from './peers.js'
import { etcdQuorum } from './quorum.js'
import { etcdReader, type MemberConfig } from './reader.js'
import { networkDisk } from './storage.js'

const listeners = [
  { name: 'listen-client-urls', prefix: '', audience: 'clients' },
  { name: 'listen-peer-urls', prefix: 'peer-', audience: 'peers' },
] as const

const buildTlsCorrection = (
  member: MemberConfig,
  anchor: Setting,
  prefix: string,
  settings: Record<string, string>,
): string[] => {
  const missingSettings = Object.entries(settings).filter(
    ([name, value]) => value === 'true' || !member.flags.has(prefix + name),
  )

  return member.form === 'yaml'
    ? [
        `# In ${prefix || 'client-'}transport-security:`,
        ...missingSettings.map(([name, value]) => `${name}: ${value}`),
      ]
    : setFlags(
        member,
        anchor,
        Object.fromEntries(missingSettings.map(([name, value]) => [prefix + name, value])),
      )
}

/** A placeholder for a machine's address counts as a network address. */
const hasPlainUrl = ({ value }: Setting): boolean =>
  value.split(',').some((url) => /^\s*http:\/\/(?!localhost|127\.|\[::1\])[^:]/.test(url))

const clientAuthSettings = { 'trusted-ca-file': '/etc/etcd/pki/ca.crt', 'client-cert-auth': 'true' }

const plainHttp: Rule = {
  id: 'etcd/plain-http',
  title: 'etcd is open to the network without TLS',
  explanation: `etcd holds all Secrets of the cluster, and Kubernetes permissions do not apply to it. Use TLS with client certificates
for clients and for peers. Plain HTTP on loopback is not reported.`,
  *check(site) {
    for (const member of listConfiguredMembers(site)) {
      for (const { name, prefix, audience } of listeners) {
        const setting = member.flags.get(name)
        if (!setting || !hasPlainUrl(setting)) continue

        const file = `/etc/etcd/pki/${prefix ? 'peer' : 'server'}`
        yield {
          ...locateSetting(setting),
          message: `etcd serves ${audience} on the network without TLS.`,
          consequence: prefix
            ? 'Anybody on this network can read what the members replicate, Secrets included, and pose as a member.'
            : 'Anybody who reaches this port can read all Secrets and change the cluster.',
          harm: 'exposes-data',
          correction: [
            confirmFirst(
              `openssl verify -CAfile ${clientAuthSettings['trusted-ca-file']} ${file}.crt`,
              `prints OK on every member, and that all ${prefix ? 'members' : 'API servers'} have certificates too`,
              'these lines stop etcd and the API',
            ),
            ...setFlags(member, setting, {
              [name]: setting.value.replaceAll('http://', 'https://'),
            }),
            ...buildTlsCorrection(member, setting, prefix, {
              'cert-file': `${file}.crt`,
              'key-file': `${file}.key`,
              ...clientAuthSettings,
            }),
            prefix
              ? '# Also change the advertised URLs; in a running cluster, with etcdctl member update.'
              : '# Also change advertise-client-urls, and --etcd-servers of the API servers.',
          ],
        }
      }
    }
  },
}

const anyClient: Rule = {
  id: 'etcd/any-client',
  title: 'etcd does not require client certificates',
  explanation: `TLS alone only encrypts. etcd verifies clients if it has trusted-ca-file. This is a warning because the files do not show
whether etcd's own users and passwords are switched on; the API server cannot use those passwords.`,
  *check(site) {
    for (const member of listConfiguredMembers(site)) {
      const setting = member.flags.get('listen-client-urls')
      const isExposed = getMemberUrls(member, 'listen-client-urls').some(
        ({ scheme, host }) => scheme === 'https' && !isLoopback(host),
      )
      if (
        !setting ||
        !isExposed ||
        !isFlagUnset(member, 'trusted-ca-file') ||
        member.flags.has('ca-file') ||
        parseGoBoolean(getMemberValue(member, 'client-cert-auth'))
      ) {
        continue
      }

      yield {
        ...locateSetting(setting),
        message: 'etcd accepts clients without a certificate.',
        consequence:
          "Unless etcd's own authentication is on, anybody who reaches this port can read all Secrets.",
        correction: [
          confirmFirst(
            `openssl verify -CAfile ${clientAuthSettings['trusted-ca-file']} CERTIFICATE`,
            'prints OK for the --etcd-certfile of every API server',
            'these lines stop the API',
          ),
          ...buildTlsCorrection(member, setting, '', clientAuthSettings),
        ],
      }
    }
  },
}

const noLoopback: Rule = {
  id: 'etcd/no-loopback',
  title: 'etcd does not listen on loopback',
  explanation: `etcdctl connects to 127.0.0.1:2379 unless it gets --endpoints. A healthy member without that address looks dead to such a command.`,
  *check(site) {
    for (const member of listConfiguredMembers(site)) {
      const setting = member.flags.get('listen-client-urls')
      const urls = getMemberUrls(member, 'listen-client-urls')
      if (
        !setting ||
        !urls[0]?.scheme ||
        urls.some(({ host }) => isLoopback(host) || isWildcard(host))
      ) {
        continue
      }

      yield {
        ...locateSetting(setting),
        message: 'etcd does not listen for clients on 127.0.0.1.',
        consequence:
          'On this machine, etcdctl without --endpoints reports a healthy member as unreachable.',
        correction: [
          confirmFirst(
            `ss -Hltn src 127.0.0.1:${urls[0].port}`,
            'prints nothing',
            'etcd does not start',
          ),
          ...setFlags(member, setting, {
            'listen-client-urls': `${setting.value},${urls[0].scheme}://127.0.0.1:${urls[0].port}`,
          }),
        ],
      }
    }
  },
}

const slowElection: Rule = {
  id: 'etcd/slow-election',
  title: 'Leader election is slow',
  explanation: `When the leader fails, the others wait for one to two election timeouts, and nothing is written meanwhile. The timeout should
be about ten times the round trip between members, and the default of 1000 ms fits one region.`,
  *check(site) {
    for (const member of listConfiguredMembers(site)) {
      const setting = member.flags.get('election-timeout')
      const electionMs = Number(setting?.value)
      const heartbeatMs = Number(getMemberValue(member, 'heartbeat-interval') ?? 100)
      const span = etcdElectionMs({ etcd: { electionMs, heartbeatMs } })
      // etcd rejects a timeout above 50 s, which the rule etcd/broken reports.
      if (!setting || !(span.highMs > seriousOutageMs / 2) || electionMs > 50_000) continue

      yield {
        ...locateSetting(setting),
        message: `The election timeout is ${electionMs} ms.`,
        consequence: `If the etcd leader fails, the API is down for ${formatOutageSpan(span)}.`,
        outages: ['etcd-leader-kill', 'etcd-leader-freeze'].map((fault) => ({ fault, span })),
        correction: [
          confirmFirst(
            'ping',
            'between all members stays below 100 ms, and then change all of them',
            'they elect a leader again and again',
          ),
          ...setFlags(member, setting, {
            'heartbeat-interval': String(heartbeatMs > 0 ? Math.min(heartbeatMs, 100) : 100),
            'election-timeout': '1000',
          }),
        ],
      }
    }
  },
}

const unsafeData: Rule = {
  id: 'etcd/unsafe-data',
  title: 'A restart can lose data or members',
  explanation: `force-new-cluster is for one start during a recovery: it removes all other members. unsafe-no-fsync and a data directory in
memory or in a temporary directory lose confirmed writes when the machine restarts.`,
  *check(site) {
    for (const member of listConfiguredMembers(site)) {
      const forceNewCluster = member.flags.get('force-new-cluster')
      const noSync = member.flags.get('unsafe-no-fsync')
      const directory = member.flags.get('data-dir')

      if (forceNewCluster && parseGoBoolean(forceNewCluster.value)) {
        yield {
          ...locateSetting(forceNewCluster),
          message: 'force-new-cluster is still set.',
          consequence:
            'At its next restart, this member drops all others and goes on alone, with data that diverges from theirs.',
          harm: 'cuts-normal-use',
          correction: removeBooleanFlag(forceNewCluster, 'force-new-cluster'),
        }
      }

      if (noSync && parseGoBoolean(noSync.value)) {
        yield {
          ...locateSetting(noSync),
          message: 'etcd does not wait for its disk.',
          consequence: 'A loss of power can lose confirmed writes.',
          correction: removeBooleanFlag(noSync, 'unsafe-no-fsync'),
        }
      }

      if (
        directory &&
        member.form !== 'pod' &&
        /^\/(tmp|run|dev\/shm)(\/|$)/.test(directory.value)
      ) {
        yield {
          ...locateSetting(directory),
          message: 'The data is in a temporary directory.',
          consequence:
            'After a reboot, the member can be without data, and then cannot join again by itself.',
          correction: [
            confirmFirst(
              'ls /var/lib/etcd/member',
              'finds the data, after you have stopped the member and moved it',
              'the member starts empty',
            ),
            ...setFlags(member, directory, { 'data-dir': '/var/lib/etcd' }),
          ],
        }
      }
    }
  },
}

export const etcdAnalyzer: Analyzer = {
  ...etcdReader,
  rules: [
    etcdQuorum,
    peerMismatch,
    noFounder,
    invalidEtcdSetting,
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
