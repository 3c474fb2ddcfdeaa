// Doctor rules for a kube-vip that manages the control plane's virtual IP.

import { leaseTakeoverMs } from '../../config/outage/components.js'
import type { Rule, Site } from '../analyzer.js'
import { formatOutageSpan, seriousOutageMs } from '../finding.js'
import type { Container } from '../formats/pod.js'
import { replaceLine, replaceSettingValue } from '../formats/set-flags.js'
import { locateSetting, parseGoBoolean } from '../formats/setting.js'
import { kubernetesReader } from './reader.js'

const isEnabled = ({ environment }: Container, name: string): boolean =>
  parseGoBoolean(environment.get(name)?.value) === true

const listControlPlaneKubeVips = (site: Site): Container[] =>
  site
    .read(kubernetesReader)
    .flatMap(({ config }) => config.kubeVips.filter((vip) => isEnabled(vip, 'cp_enable')))

const slowLease: Rule = {
  id: 'kube-vip/slow-lease',
  title: 'The virtual IP moves only after a long lease',
  explanation: `With ARP, the holder of a lease has the virtual IP. If its machine fails, the others wait until the lease expires. Without
vip_leaseduration, the time depends on the version of kube-vip and can be 15 s; that is a warning.`,
  *check(site) {
    for (const container of listControlPlaneKubeVips(site)) {
      if (!isEnabled(container, 'vip_arp') || !isEnabled(container, 'vip_leaderelection')) continue

      const { environment } = container
      const lease = environment.get('vip_leaseduration')
      const durationMs = Number(lease?.value ?? 15) * 1000
      const retryMs = Number(environment.get('vip_retryperiod')?.value ?? 2) * 1000
      const span = leaseTakeoverMs({ lease: { durationMs, retryMs } })
      if (!(span.highMs >= seriousOutageMs)) continue

      // Suggest 3 s, but keep a deadline of 2 s, the only shorter one that exceeds the retry
      // period.
      const renewSeconds = environment.get('vip_renewdeadline')?.value === '2' ? 2 : 3
      yield {
        ...locateSetting(lease ?? container),
        message: lease
          ? `The lease lasts ${lease.value} s.`
          : 'The lease has its default, which is 15 s in some versions.',
        consequence: `If the holder of the virtual IP fails, the API ${lease ? 'is' : 'can be'} down for ${formatOutageSpan(span)}.`,
        outages: lease && [{ fault: 'holder-power', span }],
        correction: Object.entries({
          vip_leaseduration: 5,
          vip_renewdeadline: renewSeconds,
          vip_retryperiod: 1,
        }).map(([name, value]) => `- { name: ${name}, value: "${value}" }`),
      }
    }
  },
}

const alwaysPulls: Rule = {
  id: 'kube-vip/always-pulls',
  title: 'The virtual IP depends on a registry',
  explanation: `With imagePullPolicy Always, the kubelet queries the registry before every start of the container.`,
  *check(site) {
    for (const { spec } of listControlPlaneKubeVips(site)) {
      const { setting } = spec.get('imagePullPolicy')
      if (setting?.value !== 'Always') continue

      const line = replaceSettingValue(setting, 'imagePullPolicy', 'IfNotPresent')
      yield {
        ...locateSetting(setting),
        message: 'kube-vip starts only if its registry responds.',
        consequence:
          'If the machines restart while the registry or DNS is down, the cluster has no virtual IP.',
        correction: line ? replaceLine(setting, setting, line) : ['imagePullPolicy: IfNotPresent'],
      }
    }
  },
}

export const kubeVipRules: readonly Rule[] = [slowLease, alwaysPulls]
