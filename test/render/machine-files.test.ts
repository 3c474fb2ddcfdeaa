import { describe, expect, it } from 'vitest'
import type { Cluster } from '../../src/model/cluster.js'
import { machineFiles } from '../../src/render/machine-files.js'
import { colocated, externalEtcd, fast, named, stacked } from './support/clusters.js'

const options = { lab: true, iface: 'host0' }

const paths = (cluster: Cluster, name: string, timing = fast): string[] =>
  machineFiles(cluster, named(cluster, name), timing, options).map((file) => file.path)

const common = [
  '/etc/quorate/hosts',
  '/etc/quorate/network',
  '/etc/sysctl.d/90-quorate.conf',
  '/etc/systemd/system/quorate-network-watch.service',
  '/etc/systemd/system/quorate-network.service',
  '/usr/local/libexec/quorate/firewall',
  '/usr/local/libexec/quorate/network',
  '/usr/local/libexec/quorate/network-watch',
]

const node = [
  '/etc/systemd/system/quorate-shutdown-watch.service',
  '/usr/local/libexec/quorate/shutdown-watch',
  '/etc/cni/net.d/10-quorate.conflist',
  '/etc/containerd/certs.d/_default/hosts.toml',
  '/etc/containerd/config.toml',
  '/etc/kubernetes/resolv.conf',
  '/etc/quorate/pod-routes',
  '/etc/systemd/system/containerd.service',
  '/etc/systemd/system/kubelet.service',
  '/usr/local/libexec/quorate/kubelet-certificate',
]

const kubeadm = [
  '/etc/kubernetes/kubeadm.yaml',
  '/etc/kubernetes/patches/kube-apiserver+json.yaml',
  '/etc/kubernetes/patches/kube-apiserver+strategic.yaml',
  '/etc/quorate/backup',
  '/etc/systemd/system/quorate-backup.service',
  '/etc/systemd/system/quorate-backup.timer',
  '/usr/local/libexec/quorate/backup',
  '/usr/local/libexec/quorate/backup-bucket',
  '/usr/local/libexec/quorate/backup-directory',
  '/usr/local/libexec/quorate/backup-encrypt',
  '/etc/systemd/system/quorate-certificates.service',
  '/etc/systemd/system/quorate-certificates.timer',
  '/usr/local/libexec/quorate/reload-kubeconfigs',
  '/usr/local/libexec/quorate/renew-certificates',
]

const defragment = [
  '/etc/systemd/system/quorate-defragment.service',
  '/etc/systemd/system/quorate-defragment.timer',
  '/usr/local/libexec/quorate/defragment',
]

const kubelet = ['/var/lib/kubelet/config.yaml', '/var/lib/kubelet/kubeadm-flags.env']
const etcdPatch = ['/etc/kubernetes/patches/etcd+strategic.yaml']

const etcdGate = [
  '/etc/systemd/system/quorate-etcd-gate.service',
  '/usr/local/libexec/quorate/etcd-health-gate',
]

const apiGate = [
  '/etc/systemd/system/quorate-api-gate.service',
  '/usr/local/libexec/quorate/api-health-gate',
]

const proxy = [
  '/etc/haproxy/haproxy.cfg',
  '/etc/haproxy/shutdown-sessions.lua',
  '/etc/systemd/system/haproxy.service.d/quorate.conf',
  '/etc/systemd/system/quorate-api-held.service',
  '/etc/systemd/system/quorate-api.socket',
  '/usr/local/libexec/quorate/proxy-ended',
]

const virtualIp = [
  '/etc/systemd/system/quorate-reach-watch.service',
  '/usr/local/libexec/quorate/reach-watch',
  '/etc/keepalived/keepalived.conf',
  '/etc/systemd/system/keepalived.service.d/quorate.conf',
  '/usr/local/libexec/quorate/proxy-health-check',
  '/usr/local/libexec/quorate/vrrp-state',
]

const sorted = (...lists: string[][]): string[] => lists.flat().sort()

describe('files of a machine', () => {
  it('depend on its roles', () => {
    expect(paths(stacked(), 'lb-1')).toEqual(sorted(common, proxy, virtualIp))
    expect(paths(stacked(), 'cp-1')).toEqual(
      sorted(common, node, kubeadm, defragment, etcdPatch, etcdGate, apiGate),
    )
    expect(paths(stacked(), 'w-1')).toEqual(sorted(common, node, kubelet))
    expect(paths(colocated(), 'm-1')).toEqual(
      sorted(common, node, kubeadm, defragment, etcdPatch, etcdGate, apiGate, proxy, virtualIp),
    )
    expect(paths(externalEtcd(), 'etcd-1')).toEqual(
      sorted(common, etcdGate, defragment, [
        '/etc/etcd/etcd.yaml',
        '/etc/systemd/system/etcd.service',
      ]),
    )
  })

  it("include quorate's containerd settings on a host, but not the user's config file", () => {
    const onHost = machineFiles(stacked(), named(stacked(), 'w-1'), fast, {
      ...options,
      isHost: true,
    }).map((file) => file.path)

    expect(onHost.filter((path) => path.startsWith('/etc/containerd/'))).toEqual([
      '/etc/containerd/quorate.toml',
    ])
  })

  it('keep the Secrets of a host out of swap, unless its kubelet must stay in its cgroup', () => {
    const listSliceLines = (cluster: Cluster, machine = named(cluster, 'w-1'), lab = false) =>
      machineFiles(cluster, machine, fast, { ...options, lab, isHost: true })
        .filter(({ unit }) => unit === 'kubelet.service')
        .flatMap(({ path, content }) =>
          (String(content).match(/^(Slice|MemorySwapMax)=.*/gm) ?? []).map((line) => [path, line]),
        )

    for (const name of ['cp-1', 'w-1']) {
      expect(listSliceLines(stacked(), named(stacked(), name))).toEqual([
        ['/etc/systemd/system/kubelet.service.d/quorate.conf', 'Slice=system-kubelet.slice'],
        ['/etc/systemd/system/system-kubelet.slice', 'MemorySwapMax=0'],
      ])
    }

    const config = { kubeReservedCgroup: '/system.slice/kubelet.service' }
    const worker = named(stacked(), 'w-1')
    expect(listSliceLines(stacked({ kubelet: { config } }))).toEqual([])
    expect(listSliceLines(stacked(), { ...worker, keep: {} })).toEqual([])
    expect(listSliceLines(stacked(), worker, true)).toEqual([])
  })

  it('start a member after its health gate if there are several members', () => {
    const renderEtcdUnit = (cluster: Cluster): string =>
      String(
        machineFiles(cluster, named(cluster, 'etcd-1'), fast, options).find((file) =>
          file.path.endsWith('/etcd.service'),
        )?.content,
      )

    const cluster = externalEtcd()
    expect(renderEtcdUnit(cluster)).toMatch(/^Wants=.* quorate-etcd-gate\.service /m)
    expect(renderEtcdUnit(cluster)).toMatch(/^After=.* quorate-etcd-gate\.service$/m)

    const singleMember = {
      ...cluster,
      machines: cluster.machines.filter((machine) => !/^etcd-[2-9]/.test(machine.name)),
    }

    expect(renderEtcdUnit(singleMember)).not.toContain('gate')
  })

  it('depend on the kind of balancer', () => {
    expect(paths(stacked({ balancer: 'node-local' }), 'w-1')).toEqual(
      sorted(common, node, kubelet, proxy),
    )
    expect(paths(stacked({ balancer: 'external' }), 'w-1')).toEqual(sorted(common, node, kubelet))

    const nginx = paths(stacked({ balancer: 'nginx-keepalived' }), 'lb-1')
    expect(nginx).toContain('/etc/nginx/nginx.conf')
    expect(nginx).not.toContain('/etc/haproxy/haproxy.cfg')
  })

  it("do not configure the pod network if it is the user's", () => {
    const cluster = stacked()
    cluster.network.plugin = { kind: 'none' }
    expect(paths(cluster, 'w-1').some((path) => path.includes('cni'))).toBe(false)
  })

  it('have an existing unit, executable scripts and no secrets', () => {
    for (const cluster of [stacked(), colocated(), externalEtcd()]) {
      for (const machine of cluster.machines) {
        for (const file of machineFiles(cluster, machine, fast, options)) {
          const text = String(file.content)
          expect(text.endsWith('\n'), file.path).toBe(true)
          expect(text, file.path).not.toMatch(/undefined|\[object|NaN|PRIVATE KEY/)

          if (text.startsWith('#!')) expect(file.mode, file.path).toBe(0o755)
          if (/haproxy\.cfg|keepalived\.conf$/.test(file.path)) {
            expect(file.action, file.path).toBe('reload')
          }
          if (file.unit) expect(file.unit).toMatch(/\.(service|socket|timer)$/)
        }
      }
    }
  })
})
