import { isDeepStrictEqual } from 'node:util'
import type { Mapping } from '../base/merge.js'
import { ownedByKubeProxy } from '../config/owned-fields.js'
import type { SurveyedObject } from '../model/survey.js'
import { dnsServiceIp } from '../render/subnet.js'
import { corefileSettings } from './corefile.js'
import { compact, type Draft, mappingIn, withoutDefaults } from './draft.js'
import { isOwned } from './kubelet.js'
import type { Network } from './network.js'

const inSystem = (objects: readonly SurveyedObject[] = [], name: string): SurveyedObject | undefined =>
  objects.find(({ metadata }) => metadata.name === name && metadata.namespace === 'kube-system')

/** quorate replaces these fields of the pods. Others, such as variables and volumes, stay. */
const requireUsual = (draft: Draft, name: string, { spec }: SurveyedObject, usual: Mapping): void => {
  const pod = spec.template.spec
  const { command, args } = pod.containers[0]
  const found: Mapping = { command, args, nodeSelector: pod.nodeSelector, tolerations: pod.tolerations }
  const changed = Object.keys(found).filter((field) => !isDeepStrictEqual(found[field], usual[field]))
  if (changed.length === 0) return
  draft.obstacles.push({
    what: `the ${name} has other ${changed.join(' and ')} than kubeadm's, and a cluster file has no field for that`,
    next: "restore kubeadm's values. After quorate apply you can edit them again; quorate then keeps your edit",
  })
}

const nodeSelector = { 'kubernetes.io/os': 'linux' }

/** kubeadm writes every field of KubeProxyConfiguration, with the zero of its type. For these, zero and false are settings. */
const zeroCounts = /^(conntrack\.(maxPerCore|min|tcp\w+Timeout)|oomScoreAdj|\w+\.(masqueradeBit|localhostNodePorts)|featureGates\..*)$/

/** `spec.kubeProxy`, and what stays of it. */
export const kubeProxySettings = (draft: Draft, { podSubnet }: Network): { kubeProxy: Mapping | undefined; keep?: Mapping } => {
  const { api } = draft.survey
  const daemonSet = inSystem(api?.daemonSets, 'kube-proxy')
  if (!daemonSet) return { kubeProxy: { enabled: false } }
  requireUsual(draft, 'DaemonSet kube-proxy', daemonSet, {
    command: ['/usr/local/bin/kube-proxy', '--config=/var/lib/kube-proxy/config.conf', '--hostname-override=$(NODE_NAME)'],
    nodeSelector,
    tolerations: [{ operator: 'Exists' }],
  })
  const given = mappingIn(api?.configMaps['kube-proxy']?.['config.conf'])
  if (!given)
    draft.obstacles.push({
      what: 'the ConfigMap kube-proxy has no valid config.conf',
      next: 'kubeadm init phase addon kube-proxy writes it again',
    })
  const { mode, clusterCIDR, ...rest } = given ?? {}
  if (clusterCIDR !== podSubnet) draft.notes.push(`kube-proxy gets clusterCIDR ${podSubnet}, instead of ${clusterCIDR || 'none'}.`)
  const config = withoutDefaults(
    rest,
    (path, value) =>
      (!zeroCounts.test(path) && ['', '0', '0s', 0, false].includes(value as string)) ||
      (path === 'bindAddress' && value === '0.0.0.0') ||
      isOwned(
        draft,
        { program: 'kube-proxy' },
        ownedByKubeProxy.find(({ field }) => field === path),
        path,
        value,
      ),
  )
  const keep = { mode: mode || 'iptables', image: daemonSet.spec.template.spec.containers[0].image }
  return { kubeProxy: compact({ config }), ...(mode === 'nftables' ? {} : { keep }) }
}

const usualResources = { limits: { memory: '170Mi' }, requests: { cpu: '100m', memory: '70Mi' } }

/** `spec.dns`. `keepsCorefile` if its fields cannot express the Corefile. */
export const dnsSettings = (draft: Draft, { serviceSubnet, dnsDomain }: Network): { dns: Mapping; keepsCorefile: boolean } => {
  const { api } = draft.survey
  const [deployment, service] = [inSystem(api?.deployments, 'coredns'), inSystem(api?.services, 'kube-dns')]
  const isKubeadms = deployment && isDeepStrictEqual(deployment.spec.selector?.matchLabels, { 'k8s-app': 'kube-dns' })
  if (!isKubeadms || service?.spec.clusterIP !== dnsServiceIp(serviceSubnet)) {
    draft.notes.push("The cluster DNS is not kubeadm's CoreDNS, so it stays yours.")
    return { dns: { enabled: false }, keepsCorefile: false }
  }
  requireUsual(draft, 'Deployment coredns', deployment, {
    args: ['-conf', '/etc/coredns/Corefile'],
    nodeSelector,
    tolerations: [
      { key: 'CriticalAddonsOnly', operator: 'Exists' },
      { key: 'node-role.kubernetes.io/control-plane', effect: 'NoSchedule' },
    ],
  })
  const { resources } = deployment.spec.template.spec.containers[0]
  const corefile = corefileSettings(api?.configMaps.coredns?.Corefile ?? '', dnsDomain)
  return {
    dns: {
      replicas: Math.max(2, deployment.spec.replicas ?? 0),
      ...corefile,
      ...(isDeepStrictEqual(resources, usualResources) ? {} : { resources }),
    },
    keepsCorefile: !corefile,
  }
}
