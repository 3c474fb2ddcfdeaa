import { firstConfirm } from '../correction.js'
import { membersOf, urlsIn } from '../etcd/member.js'
import { written } from '../formats/command-line.js'
import { known, placeOfSetting } from '../formats/setting.js'
import { isAddress, isLoopback, isPlainOnNetwork, urlsOf } from '../formats/url.js'
import type { Rule } from '../program.js'
import { controlPlaneLost } from './addresses.js'
import { documentsOf, startsOf } from './reader.js'

const confirmMembers = (urls: string): string =>
  firstConfirm(
    `etcdctl --endpoints ${urls} endpoint health`,
    'succeeds with the certificate of the API server',
    'this line stops it',
  )

export const etcdServers: Rule = {
  id: 'kubernetes/etcd-servers',
  title: 'An API server has the wrong members of etcd',
  explanation: `An API server uses either the member on its own machine, as with kubeadm, or all members. With one member on another machine,
it fails when either machine does. Each URL needs the scheme and the port on which that member listens for clients.`,
  *check(site) {
    const members = membersOf(site)
    const listeners = members.flatMap((member) =>
      ['listen-client-urls', 'advertise-client-urls'].flatMap((name) => urlsIn(member, name)),
    )

    const lists = [
      ...startsOf(site, 'kube-apiserver').map((start) => ({
        setting: known(start.flags.get('etcd-servers')),
        own: start.flags.get('advertise-address')?.value,
        line: (urls: string) => written(start, 'etcd-servers', urls),
      })),
      ...documentsOf(site, 'ClusterConfiguration').map(({ document }) => {
        const endpoints = document
          .get('etcd', 'external', 'endpoints')
          .items.flatMap(({ setting }) => setting ?? [])
        const setting =
          endpoints[0] &&
          known({ ...endpoints[0], value: endpoints.map(({ value }) => value).join() })

        return {
          setting,
          own: undefined,
          line: (urls: string) => `endpoints: [${urls.replaceAll(',', ', ')}]`,
        }
      }),
    ]

    const advertised = [
      ...new Set(
        members.flatMap((member) =>
          urlsIn(member, 'advertise-client-urls')
            .slice(0, 1)
            .map(({ text }) => text),
        ),
      ),
    ]

    const right =
      advertised.length >= 3
        ? advertised.join()
        : [1, 2, 3].map((n) => `https://ETCD${n}:2379`).join()
    const given = lists.flatMap(({ setting }) => setting?.value ?? [])

    for (const { setting, own, line } of lists) {
      const urls = urlsOf(setting?.value)
      const [first] = urls
      if (!setting || !first) continue

      const place = { ...placeOfSetting(setting), correction: [confirmMembers(right), line(right)] }
      const wrong = urls.filter((url) => {
        const there = listeners.filter(
          ({ host }) => host === url.host && isAddress(host) && !isLoopback(host),
        )
        return (
          there.length > 0 &&
          !there.some(({ port, scheme }) => port === url.port && scheme === (url.scheme || scheme))
        )
      })

      const isLocal =
        isLoopback(first.host) || first.host === own || first.scheme.startsWith('unix')
      const isMember = members.some(
        (member) =>
          member.file.host !== setting.file.host &&
          urlsIn(member, 'advertise-client-urls').some(({ text }) => text === first.text),
      )

      if (wrong.length === urls.length) {
        yield {
          ...place,
          message: `etcd does not listen on ${first.text}.`,
          consequence: 'The API server finds no etcd and exits.',
          harm: 'cannot-start',
        }
      } else if (wrong[0]) {
        yield {
          ...place,
          message: `etcd does not listen on ${wrong[0].text}.`,
          consequence: 'The API server cannot use this member when the others fail.',
        }
      } else if (urls.length === 1 && !isLocal) {
        const isOnly =
          isMember && given.length > 1 && given.every((value) => value === setting.value)
        yield isOnly
          ? {
              ...place,
              message: `All API servers use only ${first.text}.`,
              consequence: 'If that member fails, the API is down until it is back.',
              outages: controlPlaneLost,
            }
          : {
              ...place,
              message: `The API server uses only ${first.text}.`,
              consequence:
                'Unless that is a balancer, this API server fails whenever that member does.',
            }
      }

      if (urls.some(isPlainOnNetwork)) {
        yield {
          ...placeOfSetting(setting),
          message: 'The API server reaches etcd over the network without TLS.',
          consequence:
            'Anybody on this network can read all Secrets, and etcd cannot tell the API server from an intruder.',
          harm: 'exposes-data',
          correction: [
            confirmMembers(setting.value.replaceAll('http://', 'https://')),
            line(setting.value.replaceAll('http://', 'https://')),
            '# Also give it the CA of etcd and a client certificate.',
          ],
        }
      }
    }
  },
}
