import { describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import type { Cluster } from '../../src/model/cluster.js'
import { clusterObjects } from '../../src/render/addons.js'
import { apiGateFiles } from '../../src/render/api-health-gate.js'
import { apiSocketFiles } from '../../src/render/api-socket.js'
import { renderCniConfig } from '../../src/render/cni.js'
import { renderContainerdConfig, renderContainerdUnit } from '../../src/render/containerd.js'
import { renderEtcdConfig, renderEtcdUnit } from '../../src/render/etcd.js'
import { etcdGateFiles, etcdGateUnit } from '../../src/render/etcd-health-gate.js'
import { renderHaproxy } from '../../src/render/haproxy.js'
import { renderHostsBlock } from '../../src/render/hosts.js'
import {
  renderApiServerPatch,
  renderEtcdPatch,
  renderKubeadmConfig,
} from '../../src/render/kubeadm.js'
import { renderNginx } from '../../src/render/nginx.js'
import { renderNodeLocal } from '../../src/render/node-local.js'
import { networkFiles, networkUnit } from '../../src/render/routes.js'
import { renderSysctl } from '../../src/render/sysctl.js'
import { renderKubeletUnit, renderProxyDropIn } from '../../src/render/systemd.js'
import { renderKubeletFlags, renderWorkerKubeletConfig } from '../../src/render/worker-kubelet.js'
import { renderKeepalived } from '../../src/virtual-ip/keepalived/config.js'
import { renderKeepalivedDropIn } from '../../src/virtual-ip/keepalived/files.js'
import { renderCib } from '../../src/virtual-ip/pacemaker/cib.js'
import {
  colocated,
  externalEtcd,
  fast,
  getTestPodCidr,
  named,
  stacked,
} from './support/clusters.js'

const lab = { lab: true }
const hosts = { lab: false, isHost: true }
const nginx = { balancer: 'nginx-keepalived' } as const
const local = { balancer: 'node-local' } as const

/** Unit and routes. The program is a file in guest/. */
const networkSettings = (cluster: Cluster, name: string): string =>
  networkFiles(cluster, named(cluster, name), getTestPodCidr)
    .filter(({ mode }) => mode === undefined)
    .map(({ path, content }) => `# ${path}\n${content}`)
    .join('\n')

/**
 * Name of the golden file, and its expected text. `npx vitest -u` updates the files; check the
 * difference before you commit.
 */
const texts: Record<string, () => string> = {
  'haproxy-fast': () => renderHaproxy(stacked(), named(stacked(), 'lb-1'), fast),
  'haproxy-node-local': () => renderNodeLocal(stacked(local), named(stacked(), 'w-1'), fast),
  'nginx-fast': () => renderNginx(stacked(nginx), named(stacked(), 'lb-1'), fast),
  'nginx-colocated': () => renderNginx(colocated(nginx), named(colocated(), 'm-1'), fast),
  'keepalived-lb-1-fast': () =>
    renderKeepalived(stacked(), named(stacked(), 'lb-1'), fast, 'host0'),
  'keepalived-m-2-fast': () =>
    renderKeepalived(colocated(), named(colocated(), 'm-2'), fast, 'eth1'),
  'pacemaker-cib-fast': () => renderCib(stacked({ balancer: 'haproxy-pacemaker' }), fast),
  'kubeadm-stacked-lab': () => renderKubeadmConfig(stacked(), named(stacked(), 'cp-1'), fast, lab),
  'kubelet-worker-lab': () =>
    renderWorkerKubeletConfig(stacked(), named(stacked(), 'w-1'), fast, lab) +
    renderKubeletFlags(stacked(), named(stacked(), 'w-1')),
  'kubelet-worker-hosts': () =>
    renderWorkerKubeletConfig(stacked(), named(stacked(), 'w-1'), fast, hosts),
  'api-server-patch': () => renderApiServerPatch(fast),
  'etcd-patch': () =>
    renderEtcdPatch(stacked(), { processors: 2 }) + renderEtcdPatch(stacked(), { processors: 1 }),
  'kubeadm-colocated-hosts': () =>
    renderKubeadmConfig(colocated(), named(colocated(), 'm-3'), fast, hosts),
  'kubeadm-external-etcd': () =>
    renderKubeadmConfig(externalEtcd(), named(externalEtcd(), 'cp-1'), fast, hosts),
  'etcd-config': () => renderEtcdConfig(externalEtcd(), named(externalEtcd(), 'etcd-2'), fast),
  'api-health-gate': () => String(apiGateFiles(named(stacked(), 'cp-1'), fast)[1]?.content),
  'etcd-health-gate': () => String(etcdGateFiles()[1]?.content),
  'etcd-unit-hosts': () =>
    renderEtcdUnit([networkUnit, etcdGateUnit], ['quorate-defragment.timer'], hosts),
  'containerd-config-lab': () => renderContainerdConfig(lab),
  'containerd-config-hosts': () => renderContainerdConfig(hosts),
  'containerd-unit-hosts': () => renderContainerdUnit(hosts),
  'kubelet-unit-lab': () => renderKubeletUnit(fast, lab),
  'haproxy-drop-in': () => String(renderProxyDropIn('haproxy', hosts).content),
  'api-socket': () =>
    apiSocketFiles('10.99.0.10:6443')
      .map((file) => String(file.content))
      .join('\n'),
  'nginx-drop-in': () => String(renderProxyDropIn('nginx', lab).content),
  'keepalived-drop-in': () => String(renderKeepalivedDropIn('haproxy', fast, hosts).content),
  'network-cp-1': () => networkSettings(stacked(), 'cp-1'),
  'network-lb-1': () => networkSettings(stacked(), 'lb-1'),
  'network-w-1-node-local': () => networkSettings(stacked(local), 'w-1'),
  'sysctl-node': () => renderSysctl(stacked(), named(stacked(), 'w-1')),
  'sysctl-nginx-colocated': () => renderSysctl(colocated(nginx), named(colocated(), 'm-1')),
  hosts: () => renderHostsBlock(stacked()),
  'cni-conflist': () => renderCniConfig(['10.244.3.0/24']),
  objects: () =>
    clusterObjects(stacked())
      .map((o) => stringify(o))
      .join('---\n'),
  'objects-node-local': () =>
    clusterObjects(stacked(local))
      .filter((o) => ['ConfigMap', 'EndpointSlice', 'Endpoints'].includes(o.kind))
      .map((o) => stringify(o))
      .join('---\n'),
}

describe('rendered text matches its golden file', () => {
  it.each(Object.keys(texts))('%s', async (name) => {
    await expect(texts[name]?.()).toMatchFileSnapshot(`golden/${name}.golden`)
  })
})
