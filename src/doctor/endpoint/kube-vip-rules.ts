// Doctor rules for a kube-vip that manages the control plane's virtual IP.

import { leaseTakeoverMs } from '../../config/outage/components.js'
import { isDeployed, type Rule, type Site } from '../analyzer.js'
import { formatOutageSpan, seriousOutageMs } from '../finding.js'
import { replaceLine, replaceSettingValue } from '../formats/set-flags.js'
import { locateSetting } from '../formats/setting.js'
import { listControlPlanes } from './inventory-roles.js'
import { isEnabled, type KubeVip, listAllKubeVips, listKubeVips } from './kube-vips.js'
import { resolveHost } from './machines.js'
import { listReferencesOfKind } from './references.js'

const listControlPlaneKubeVips = (site: Site): KubeVip[] =>
  listKubeVips(site).filter((vip) => isEnabled(vip, 'cp_enable'))

const suggestShortLease = ({ environment, spec }: KubeVip): string[] => {
  // Suggest 3 s, but keep a deadline of 2 s, the only shorter one that exceeds the retry period.
  const renewSeconds = environment.get('vip_renewdeadline')?.value === '2' ? 2 : 3
  if (!spec) return [`--leaseDuration 5 --leaseRenewDuration ${renewSeconds} --leaseRetry 1`]

  const values = { vip_leaseduration: 5, vip_renewdeadline: renewSeconds, vip_retryperiod: 1 }
  return Object.entries(values).map(([name, value]) => `- { name: ${name}, value: "${value}" }`)
}

const slowLease: Rule = {
  id: 'kube-vip/slow-lease',
  title: 'The virtual IP moves only after a long lease',
  explanation: `With ARP, the holder of a lease has the virtual IP. If its machine fails, the others wait until the lease expires. Without
vip_leaseduration, the time depends on the version of kube-vip and can be 15 s; that is a warning. The command kube-vip manifest
writes 15 s from v1.1.0 on.`,
  *check(site) {
    for (const container of listControlPlaneKubeVips(site)) {
      if (!isEnabled(container, 'vip_arp') || !isEnabled(container, 'vip_leaderelection')) continue

      const { environment } = container
      const lease = environment.get('vip_leaseduration')
      const durationMs = Number(lease?.value ?? 15) * 1000
      const retryMs = Number(environment.get('vip_retryperiod')?.value ?? 2) * 1000
      const span = leaseTakeoverMs({ lease: { durationMs, retryMs } })
      if (!(span.highMs >= seriousOutageMs)) continue

      yield {
        ...locateSetting(lease ?? container),
        message: lease
          ? `The lease lasts ${lease.value} s.`
          : 'The lease has its default, which is 15 s in some versions.',
        consequence: `If the holder of the virtual IP fails, the API ${lease ? 'is' : 'can be'} down for ${formatOutageSpan(span)}.`,
        outages: lease && [{ fault: 'holder-power', span }],
        correction: suggestShortLease(container),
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
      const setting = spec?.get('imagePullPolicy').setting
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

const oneHost: Rule = {
  id: 'kube-vip/one-host',
  title: 'Only one control plane runs kube-vip',
  explanation: `A static pod runs only where its manifest is. kubeadm join does not copy it, so every control plane needs its own. This rule needs an
inventory.`,
  isAboutRedundancy: true,
  *check(site) {
    const vips = listControlPlaneKubeVips(site).filter(({ file }) => !/\.md(\/|$)/.test(file.path))
    const [vip] = vips
    if (!vip || !isDeployed(vip.file) || /daemonset/i.test(vip.file.text)) return

    const { host } = vip.file
    if (listControlPlanes(site).length < 2 || vips.some(({ file }) => file.host !== host)) return

    const isCopied = site.outerFiles.some(
      (file) => isDeployed(file) && file.host !== host && /kube-vip\.ya?ml$/.test(file.path),
    )
    if (isCopied) return

    const mayBeCopied = site.outerFiles.some(
      ({ text }) =>
        /kube-vip\.ya?ml/.test(text) && /\b(fetch|slurp|synchronize|scp|rsync)\b/.test(text),
    )

    yield {
      ...locateSetting(vip),
      message: `Only ${host} gets the manifest of kube-vip.`,
      consequence: `If ${host} fails, no machine takes over the virtual IP.`,
      outages: [{ fault: 'holder-power', span: 'until repaired' }],
      doubt: mayBeCopied ? 'Another task may copy it.' : undefined,
      correction: ['# Write the manifest on every control plane, after it has joined.'],
    }
  },
}

const servicesOnly: Rule = {
  id: 'kube-vip/services-only',
  title: 'kube-vip does not announce the address of the API',
  explanation: `kube-vip uses its own address only with cp_enable, or the flag --controlplane. Without that, it serves only Services.`,
  *check(site) {
    const endpoints = listReferencesOfKind(site, 'endpoint')
      .map(({ host }) => resolveHost(site, host))
      .filter((address) => !listKubeVips(site).some((vip) => vip.address === address))

    for (const vip of listAllKubeVips(site)) {
      if (!isEnabled(vip, 'svc_enable') || !endpoints.includes(vip.address ?? '')) continue

      yield {
        ...locateSetting(vip.environment.get('cp_enable') ?? vip),
        message: `The endpoint is ${vip.address}, but this kube-vip serves only Services.`,
        consequence: 'Unless something else holds that address, nothing responds there.',
        correction: [
          '# First confirm that nothing else holds the address, such as keepalived. Then add:',
          vip.spec ? '- { name: cp_enable, value: "true" }' : '--controlplane',
        ],
      }
    }
  },
}

export const kubeVipRules: readonly Rule[] = [servicesOnly, slowLease, oneHost, alwaysPulls]
