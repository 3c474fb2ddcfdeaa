import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { timings } from '../../src/config/timing.js'
import { guestRouteFiles, guestUnit } from '../../src/features/hosted/render/guest-routes.js'
import { packageScript } from '../../src/machine/package-script.js'
import { type Cluster, timingNames } from '../../src/model/cluster.js'
import { guestFile } from '../../src/package.js'
import { generateCa } from '../../src/pki/issue.js'
import { openPki } from '../../src/pki/pki.js'
import { apiGateUnit } from '../../src/render/api-health-gate.js'
import {
  containerdConfigPath,
  containerdFiles,
  renderContainerdConfig,
} from '../../src/render/containerd.js'
import { etcdConfigPath, renderEtcdConfig } from '../../src/render/etcd.js'
import { haproxyConfigPath, haproxySessionsPath, renderHaproxy } from '../../src/render/haproxy.js'
import { hostsBlockPath } from '../../src/render/hosts.js'
import { kubeadmConfigPath, renderKubeadmConfig } from '../../src/render/kubeadm.js'
import { machineFiles } from '../../src/render/machine-files.js'
import { nginxConfigPath, renderNginx } from '../../src/render/nginx.js'
import { renderNodeLocal } from '../../src/render/node-local.js'
import { networkUnit } from '../../src/render/routes.js'
import { keepalivedConfigPath, renderKeepalived } from '../../src/virtual-ip/keepalived/config.js'
import { findRealBinaries } from '../support/real/binaries.js'
import { hasBinaryInRoot, mayUnshare, runInSandbox } from '../support/real/inside.js'
import { colocated, externalEtcd, fast, named, stacked } from './support/clusters.js'

/**
 * Tests every rendered file with the binary that reads it, because golden files do not show that
 * the binary accepts them.
 */

const { root, bin } = await findRealBinaries()
const canRun = mayUnshare()
if (!canRun) console.warn('SKIPPED: checks with the real binaries need root on Linux')

const withSystemBinary = (path: string) => {
  if (canRun && !hasBinaryInRoot(root, path)) console.warn(`SKIPPED: no ${path} in ${root}`)
  return it.skipIf(!canRun || !hasBinaryInRoot(root, path))
}

const withBundleBinary = (name: string) => {
  const present = bin !== undefined && existsSync(join(bin, name))
  if (canRun && !present) console.warn(`SKIPPED: no ${name} in the bundle`)
  return it.skipIf(!canRun || !present)
}

/** Every file of one machine, by path. */
const renderFiles = (cluster: Cluster, name: string, lab = true): Record<string, string> =>
  Object.fromEntries(
    machineFiles(cluster, named(cluster, name), fast, { lab, isHost: !lab, iface: 'host0' }).map(
      (file) => [file.path, String(file.content)],
    ),
  )

/** Shell text that starts the command of a unit with the settings of that unit. */
const unitCommand = (unit: string, setting = 'ExecStart'): string => {
  const readSetting = (name: string): string =>
    `$(sed -n 's/^${name}=//p' /etc/systemd/system/${unit})`
  return `(set -a; for file in ${readSetting('EnvironmentFile')}; do . $file; done; exec env ${readSetting('Environment')} ${readSetting(setting)})`
}

const dualStack = (): Cluster => {
  const cluster = colocated()
  return {
    ...cluster,
    endpoint: { ...cluster.endpoint, ipv6Address: 'fd00:1::10' },
    network: { ...cluster.network, ipv6: {} },
    machines: cluster.machines.map((machine, i) => ({
      ...machine,
      ipv6Address: `fd00:1::${i + 1}`,
    })),
  }
}

let dir: string
let certificates: Record<string, string>

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'quorate-render-'))
  const pki = await openPki(dir)
  const files = await Promise.all([
    pki.filesFor(stacked(), named(stacked(), 'lb-1')),
    pki.filesFor(stacked(), named(stacked(), 'cp-1')),
    pki.filesFor(externalEtcd(), named(externalEtcd(), 'etcd-2')),
  ])

  certificates = Object.fromEntries(files.flat().map((file) => [file.path, String(file.content)]))
})

afterAll(() => rm(dir, { recursive: true, force: true }))

describe('haproxy', () => {
  const check = async (config: string): Promise<string> => {
    const files = {
      ...certificates,
      [haproxyConfigPath]: config,
      [haproxySessionsPath]: guestFile('haproxy/shutdown-sessions.lua'),
    }

    const { exit, output } = await runInSandbox(root, files, [
      '/usr/sbin/haproxy',
      '-c',
      '-V',
      '-f',
      haproxyConfigPath,
    ])

    expect([exit, output]).toEqual([0, expect.stringContaining('valid')])

    return output
  }

  for (const name of timingNames) {
    withSystemBinary('/usr/sbin/haproxy')(`accepts the file of ${name}`, async () => {
      const output = await check(renderHaproxy(stacked(), named(stacked(), 'lb-1'), timings[name]))
      expect(output).not.toMatch(/WARNING/)
    })
  }

  withSystemBinary('/usr/sbin/haproxy')('accepts a second virtual IP', async () => {
    expect(await check(renderHaproxy(dualStack(), named(dualStack(), 'm-1'), fast))).not.toMatch(
      /WARNING/,
    )
  })

  withSystemBinary('/usr/sbin/haproxy')('accepts the file of a node', async () => {
    expect(await check(renderNodeLocal(stacked(), named(stacked(), 'w-1'), fast))).not.toMatch(
      /WARNING/,
    )
  })

  withSystemBinary('/usr/sbin/haproxy')(
    'rejects a file with an additional word, which proves that the check works',
    async () => {
      const files = {
        ...certificates,
        [haproxySessionsPath]: guestFile('haproxy/shutdown-sessions.lua'),
        [haproxyConfigPath]: renderHaproxy(stacked(), named(stacked(), 'lb-1'), fast).replace(
          'leastconn',
          'leastcon',
        ),
      }

      expect(
        (await runInSandbox(root, files, ['/usr/sbin/haproxy', '-c', '-f', haproxyConfigPath]))
          .exit,
      ).toBe(1)
    },
  )
})

describe('keepalived', () => {
  const check = (config: string, address = '10.99.0.11') =>
    runInSandbox(
      root,
      {
        [keepalivedConfigPath]: config,
        '/usr/local/libexec/quorate/proxy-health-check': guestFile(
          'services/proxy-health-check.sh',
        ),
        '/usr/local/libexec/quorate/vrrp-state': guestFile('virtual-ip/keepalived/vrrp-state.sh'),
      },
      ['/usr/sbin/keepalived', '-t', '-f', keepalivedConfigPath],
      { address },
    )

  for (const name of timingNames) {
    withSystemBinary('/usr/sbin/keepalived')(
      `accepts the file of ${name} without warnings`,
      async () => {
        const { exit, output } = await check(
          renderKeepalived(stacked(), named(stacked(), 'lb-1'), timings[name], 'host0'),
        )
        expect([exit, output]).toEqual([0, ''])
      },
    )
  }

  withSystemBinary('/usr/sbin/keepalived')(
    'accepts the file of a machine with all roles',
    async () => {
      const config = renderKeepalived(colocated(), named(colocated(), 'm-2'), fast, 'host0')
      expect((await check(config, '10.99.0.22')).exit).toBe(0)
    },
  )

  withSystemBinary('/usr/sbin/keepalived')('accepts a second virtual IP', async () => {
    expect(
      await check(
        renderKeepalived(dualStack(), named(dualStack(), 'm-2'), fast, 'host0'),
        '10.99.0.22',
      ),
    ).toMatchObject({
      exit: 0,
      output: '',
    })
  })

  withSystemBinary('/usr/sbin/keepalived')(
    'rejects a reference to a missing check, which proves that the check works',
    async () => {
      const config = renderKeepalived(stacked(), named(stacked(), 'lb-1'), fast, 'host0').replace(
        'vrrp_script proxy',
        'vrrp_script other',
      )

      expect((await check(config)).exit).not.toBe(0)
    },
  )
})

describe('nginx', () => {
  const check = (config: string) =>
    runInSandbox(root, { [nginxConfigPath]: config }, [
      '/usr/sbin/nginx',
      '-t',
      '-c',
      nginxConfigPath,
    ])

  const nginx = { balancer: 'nginx-keepalived' } as const

  withSystemBinary('/usr/sbin/nginx')(
    'accepts the files of a load balancer, alone and on a control plane',
    async () => {
      for (const config of [renderNginx(stacked(nginx), named(stacked(), 'lb-1'), fast)]) {
        const { exit, output } = await check(config)
        expect([exit, output]).toEqual([0, expect.stringContaining('test is successful')])
        expect(output).not.toContain('[warn]')
      }

      // With the virtual IP, `nginx -t` opens a socket and needs the kernel setting from sysctl.ts.
      const { output } = await check(renderNginx(colocated(nginx), named(colocated(), 'm-1'), fast))
      expect(output).toMatch(/test is successful|Cannot assign requested address/)
    },
  )
})

describe('kubeadm', () => {
  const shapes: [string, Cluster, string, boolean][] = [
    ['a control plane with etcd', stacked(), 'cp-1', true],
    ['a control plane beside its balancer', colocated(), 'm-1', false],
    ['a control plane with etcd elsewhere', externalEtcd(), 'cp-1', false],
    ['a control plane with dual stack', dualStack(), 'm-1', false],
  ]

  for (const [description, cluster, name, lab] of shapes) {
    withBundleBinary('kubeadm')(`accepts the file of ${description}`, async () => {
      const config = renderKubeadmConfig(cluster, named(cluster, name), fast, { lab })
      const argv = ['/programs/kubeadm', 'config', 'validate', '--config', kubeadmConfigPath]
      const { exit, output } = await runInSandbox(root, { [kubeadmConfigPath]: config }, argv, {
        programs: bin ?? '',
      })

      expect([exit, output.trim()]).toEqual([0, 'ok'])
    })
  }

  withBundleBinary('kubeadm')('writes static pods with all our settings', async () => {
    const cluster = stacked()
    const files = renderFiles(cluster, 'cp-1')
    const phases = ['etcd local', 'control-plane all'].map(
      (phase) => `/programs/kubeadm init phase ${phase} --config ${kubeadmConfigPath}`,
    )
    const script = `${phases.join(' && ')} && cat /etc/kubernetes/manifests/*.yaml`

    const { exit, output } = await runInSandbox(
      root,
      { ...certificates, ...files },
      ['/bin/sh', '-c', script],
      {
        programs: bin ?? '',
        address: '10.99.0.21',
      },
    )

    expect([exit, output]).toEqual([0, expect.any(String)])

    for (const expected of [
      '--initial-cluster-state=existing',
      '--initial-cluster=cp-1=https://10.99.0.21:2380',
      '--heartbeat-interval=50',
      '--feature-gates=InitialCorruptCheck=true,CompactHashCheck=true',
      '--kubelet-certificate-authority=/etc/kubernetes/pki/ca.crt',
      '--tls-cert-file=/etc/kubernetes/pki/controller-manager/server.crt',
      '--tls-cert-file=/etc/kubernetes/pki/scheduler/server.crt',
      'mountPath: /etc/kubernetes/pki/scheduler',
      '--shutdown-delay-duration=3s',
      '--goaway-chance=0.001',
      '--leader-elect-lease-duration=5s',
      '--allocate-node-cidrs=false',
      'HTTP2_PING_TIMEOUT_SECONDS',
      'terminationGracePeriodSeconds: 68',
    ]) {
      expect(output).toContain(expected)
    }

    expect(output.match(/--initial-cluster=/g)).toHaveLength(1)
    expect(output.match(/--feature-gates=/g)).toHaveLength(1)
  })

  withBundleBinary('kubeadm')(
    'finds its certificates and kubeconfigs at the expected paths',
    async () => {
      const script = `/programs/kubeadm certs check-expiration --config ${kubeadmConfigPath}`
      const config = renderKubeadmConfig(stacked(), named(stacked(), 'cp-1'), fast, { lab: true })
      const { exit, output } = await runInSandbox(
        root,
        { ...certificates, [kubeadmConfigPath]: config },
        ['/bin/sh', '-c', script],
        {
          programs: bin ?? '',
          address: '10.99.0.21',
        },
      )

      expect([exit, output]).toEqual([0, expect.any(String)])
      // Only the first control plane of kubeadm has this file. quorate leaves no credentials
      // without authorization on any machine.
      expect(output.replace(/^!MISSING! super-admin.conf.*$/m, '')).not.toMatch(/MISSING|invalid/)

      for (const name of [
        'admin.conf',
        'apiserver',
        'etcd-peer',
        'front-proxy-client',
        'scheduler.conf',
        'etcd-ca',
      ]) {
        expect(output).toMatch(new RegExp(`^!?${name} .*(364d|9y)`, 'm'))
      }
    },
  )
})

describe('etcd', () => {
  withBundleBinary('etcd')(
    'accepts its configuration and serves with the certificates',
    async () => {
      const cluster = externalEtcd({ machines: [named(externalEtcd(), 'etcd-2')] })
      const config = renderEtcdConfig(cluster, named(cluster, 'etcd-2'), fast).replace(
        'initial-cluster-state: existing',
        'initial-cluster-state: new',
      )
      const pki = '/etc/kubernetes/pki/etcd'
      const tls = `--cacert ${pki}/ca.crt --cert ${pki}/healthcheck-client.crt --key ${pki}/healthcheck-client.key`

      const script = `mkdir -p /var/lib/etcd; chmod 700 /var/lib/etcd
timeout 15 /programs/etcd --config-file ${etcdConfigPath} >/tmp/log 2>&1 &
for n in 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20; do
  /programs/etcdctl --endpoints https://10.99.0.42:2379 ${tls} endpoint status -w json && break
  sleep 0.3
done
/programs/etcdctl --endpoints https://127.0.0.1:2379 --cacert ${pki}/ca.crt --command-timeout 1s endpoint health; echo without certificate: $?
kill %1 2>/dev/null; grep -E 'heartbeat-interval|feature|quota-backend' /tmp/log | head -5`

      const { output } = await runInSandbox(
        root,
        { ...certificates, [etcdConfigPath]: config },
        ['/bin/bash', '-c', script],
        {
          programs: bin ?? '',
          address: '10.99.0.42',
        },
      )

      expect(output).toContain('"leader"')
      expect(output).toContain('without certificate: 1')
      expect(output).toContain('"heartbeat-interval":"50ms"')
      expect(output).toContain('"quota-backend-bytes":4294967296')
    },
  )
})

describe('containerd', () => {
  withBundleBinary('containerd')('reads its file in a lab', async () => {
    const path = containerdConfigPath({ lab: true })
    const argv = ['/programs/containerd', '--config', path, 'config', 'dump']
    const { exit, output } = await runInSandbox(
      root,
      { [path]: renderContainerdConfig({ lab: true }) },
      argv,
      { programs: bin ?? '' },
    )

    expect([exit, output]).toEqual([0, expect.stringContaining('SystemdCgroup = false')])
    expect(output).toContain('restrict_oom_score_adj = true')
    expect(output).not.toMatch(/level=(warn|error)/)
  })

  const mainConfigPath = '/etc/containerd/config.toml'

  /**
   * Starts containerd as its unit does on a host, and returns its configuration, its main plugin
   * and the user's files.
   */
  const startOnHost = async (userFiles: Record<string, string>): Promise<string> => {
    const files = Object.fromEntries(
      containerdFiles(stacked(), { lab: false, isHost: true }).map((file) => [
        file.path,
        String(file.content),
      ]),
    )

    const script = `export PATH=/programs:$PATH
mount -t tmpfs tmpfs /run; mkdir -p /var/lib/containerd /run/quorate-containerd; mount -t tmpfs tmpfs /var/lib/containerd
ln -sf /programs/containerd /usr/local/bin/containerd
${unitCommand('containerd.service', 'ExecStartPre')} 2>/dev/null || exit
containerd --config /run/quorate-containerd/config.toml config dump
${unitCommand('containerd.service')} >/run/log 2>&1 &
until ctr version >/dev/null 2>&1; do kill -0 $! 2>/dev/null || { grep ^containerd: /run/log; exit; }; sleep 0.1; done
ctr plugins ls | grep 'grpc.v1 *cri '; cat ${mainConfigPath}; ls /etc/containerd`

    return (
      await runInSandbox(root, { ...files, ...userFiles }, ['/bin/sh', '-c', script], {
        programs: bin ?? '',
      })
    ).output
  }

  const mirror = `version = 2
imports = ["/etc/containerd/more/*.toml"]
root = "/data"
[plugins."io.containerd.grpc.v1.cri".registry.mirrors."docker.io"]
endpoint = ["https://mirror.example"]
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.nvidia]
runtime_type = "io.containerd.runc.v2"
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.nvidia.options]
BinaryName = "/usr/bin/nvidia-container-runtime"
`

  const importedConfig = `version = 3\n[plugins.'io.containerd.cri.v1.runtime'.cni]\nbin_dirs = ['/elsewhere']\n`

  withBundleBinary('containerd')(
    "uses the user's configuration, except where the cluster needs another",
    async () => {
      const output = await startOnHost({
        [mainConfigPath]: mirror,
        '/etc/containerd/more/1.toml': importedConfig,
      })
      for (const part of [
        "endpoint = ['https://mirror.example']",
        "BinaryName = '/usr/bin/nvidia-container-runtime'",
        "root = '/var/lib/containerd'",
        "bin_dirs = ['/opt/cni/bin']",
      ]) {
        expect(output).toContain(part)
      }

      expect(output.match(/SystemdCgroup = \w+/g)).toEqual([
        'SystemdCgroup = true',
        'SystemdCgroup = true',
      ])
      expect(output).toMatch(/cri .* ok/)
      expect(output).toContain(mirror)
    },
  )

  withBundleBinary('containerd')(
    'runs pods although the packages of Docker disable this, and without a configuration from the user',
    async () => {
      expect(await startOnHost({ [mainConfigPath]: 'disabled_plugins = ["cri"]\n' })).toMatch(
        /cri .* ok/,
      )
      expect(await startOnHost({})).toMatch(/cri .* ok/)
    },
  )

  withBundleBinary('containerd')('does not start if it cannot run pods', async () => {
    const invalidConfig = `version = 2\n[plugins."io.containerd.grpc.v1.cri".containerd]\ndefault_runtime_name = "missing"\n`
    expect(await startOnHost({ [mainConfigPath]: invalidConfig })).toMatch(/containerd: .*cri/)
  })
})

describe('systemd', () => {
  /** systemd resolves a cycle at boot by skipping a unit, and only logs it once. */
  withSystemBinary('/usr/bin/systemd-analyze')('finds no dependency cycle at boot', async () => {
    const clusters: [Cluster, string][] = [
      [colocated(), 'm-1'],
      [colocated({ balancer: 'nginx-keepalived' }), 'm-1'],
      [stacked({ balancer: 'node-local' }), 'w-1'],
      [externalEtcd(), 'etcd-1'],
    ]

    const boot = async (
      cluster: Cluster,
      name: string,
      extraFiles: Record<string, string> = {},
    ): Promise<string> => {
      const allFiles = { ...renderFiles(cluster, name), ...extraFiles }
      const units = [
        ...new Set(
          Object.keys(allFiles).flatMap(
            (path) => /system\/([^/]+\.(service|socket))(\.d\/|$)/.exec(path)?.[1] ?? [],
          ),
        ),
      ]

      const wants = units.map(
        (unit) =>
          `ln -sf "$(ls -d /etc/systemd/system/${unit} /lib/systemd/system/${unit} 2>/dev/null | head -1)" $wants/${unit}`,
      )

      const script = [
        'wants=/etc/systemd/system/multi-user.target.wants; mkdir -p $wants',
        ...wants,
        'systemd-analyze verify --man=no default.target',
      ]

      return (await runInSandbox(root, allFiles, ['/bin/sh', '-c', script.join('\n')])).output
    }

    for (const [cluster, name] of clusters) expect(await boot(cluster, name)).not.toMatch(/cycle/)

    const cyclicDropIn = {
      '/etc/systemd/system/quorate-api.socket.d/x.conf':
        '[Unit]\nWants=quorate-network.service\nAfter=quorate-network.service\n',
    }

    expect(await boot(colocated(), 'm-1', cyclicDropIn)).toMatch(/Found ordering cycle/)
  })

  withSystemBinary('/usr/bin/systemd-analyze')('accepts every unit and drop-in', async () => {
    const clusters: [Cluster, string, string[]][] = [
      [
        stacked(),
        'lb-1',
        [
          'haproxy.service',
          'keepalived.service',
          'quorate-api.socket',
          'quorate-api-held.service',
          'quorate-network.service',
        ],
      ],
      [colocated(), 'm-1', ['kubelet.service', 'containerd.service', 'haproxy.service']],
      [externalEtcd(), 'etcd-1', ['etcd.service']],
      [stacked({ balancer: 'nginx-keepalived' }), 'lb-1', ['nginx.service']],
    ]

    for (const [cluster, name, units] of clusters) {
      const files = renderFiles(cluster, name, false)
      const argv = ['/usr/bin/systemd-analyze', 'verify', '--man=no', ...units]

      // The binaries are in the layer of the bundle. This test does not need them, only files that
      // are executable.
      const stubs = Object.fromEntries(
        ['kubelet', 'containerd', 'etcd'].map((binary) => [
          `/usr/local/bin/${binary}`,
          '#!/bin/sh\n',
        ]),
      )
      const { exit, output } = await runInSandbox(root, { ...stubs, ...files }, argv)
      const relevantLines = output
        .split('\n')
        .filter((line) => /quorate|haproxy|keepalived|nginx|kubelet|containerd|etcd/.test(line))

      expect([name, exit, relevantLines]).toEqual([name, 0, []])
    }
  })

  withSystemBinary('/usr/bin/systemd-analyze')(
    'starts the kubelet of the cluster on a host with the package kubeadm',
    async () => {
      const files = {
        ...renderFiles(stacked(), 'w-1', false),
        '/usr/local/bin/kubelet': '#!/bin/sh\n',
        '/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf':
          '[Service]\nExecStart=\nExecStart=/usr/bin/kubelet $KUBELET_KUBEADM_ARGS\n',
      }

      // systemd reports commands that do not exist, such as /usr/bin/kubelet. As process 1 it would
      // not print them.
      const { output } = await runInSandbox(root, files, [
        '/bin/sh',
        '-c',
        'systemd-analyze verify --man=no kubelet.service; echo end',
      ])

      expect(output).toBe('end\n')
    },
  )
})

describe('the facts of a host', () => {
  const gatherFacts = async (files: Record<string, string>): Promise<string[]> => {
    const names = [
      'modules',
      'programs',
      'units',
      'configs',
      'disk',
      'address',
      'latency',
      'network',
      'firewall',
      'virtual_ip',
      'prerequisites',
    ]

    const facts = packageScript(
      'preflight/facts.sh',
      Object.fromEntries(names.map((name) => [name, ''])),
    )
    const { output } = await runInSandbox(root, { '/facts': facts, ...files }, [
      '/bin/sh',
      '/facts',
    ])

    return output.split('\n')
  }

  const listContainerdDirectories = async (config: string): Promise<string[]> =>
    (await gatherFacts({ '/etc/containerd/config.toml': config })).filter((line) =>
      line.startsWith('containerd-folder'),
    )

  withSystemBinary('/usr/bin/apt-config')('contain the time of automatic reboots', async () => {
    const rebootsWith = async (settings: string): Promise<string[]> => {
      const files = {
        '/usr/local/bin/unattended-upgrade': '#!/bin/sh\n',
        '/etc/apt/apt.conf.d/99-own': settings,
      }

      return (await gatherFacts(files)).filter((line) => line.startsWith('reboots'))
    }

    const rebootEnabled = 'Unattended-Upgrade::Automatic-Reboot "true";\n'
    expect(
      await rebootsWith(`${rebootEnabled}Unattended-Upgrade::Automatic-Reboot-Time "02:00";\n`),
    ).toEqual(['reboots 02:00'])
    expect(await rebootsWith(rebootEnabled)).toEqual(['reboots now'])
    expect(await rebootsWith('')).toEqual([])
  })

  withSystemBinary('/usr/bin/realpath')(
    'contain the containerd directories that are not the default',
    async () => {
      expect(
        await listContainerdDirectories(
          'version = 2\nroot = "/data/containerd"\nstate = \'/run/other\'\n',
        ),
      ).toEqual(['containerd-folder /data/containerd', 'containerd-folder /run/other'])
      expect(
        await listContainerdDirectories(
          'root = "/var/lib/containerd/"\nstate = "/var/run/containerd"\n[a]\n  root = "/other"\n',
        ),
      ).toEqual([])
    },
  )
})

describe('the network script of a node', () => {
  withSystemBinary('/usr/sbin/nft')(
    'sets names, routes and masquerading, changes nothing the second time, and restores what others removed',
    async () => {
      const cluster = stacked()
      const files = renderFiles(cluster, 'w-1')
      const stale =
        '127.0.0.1 localhost\n# quorate begin demo\n10.99.0.99 gone\n# quorate end demo\n10.1.1.1 mine\n'
      const show =
        'cat /etc/hosts; ip -4 route; nft list ruleset; cat /proc/sys/net/ipv4/ip_forward'
      const script = `ip route add 10.244.99.0/24 via 10.99.0.99 proto 114
ip route add 10.55.0.0/24 via 10.99.0.99
${unitCommand(networkUnit)} && (${show}) > /tmp/first && ls -i /etc/hosts > /tmp/inode
${unitCommand(networkUnit)} && (${show}) > /tmp/second && ls -i /etc/hosts | cmp - /tmp/inode && cmp /tmp/first /tmp/second && cat /tmp/first`

      const allFiles = { ...files, '/etc/hosts': stale }
      const { exit, output } = await runInSandbox(root, allFiles, ['/bin/sh', '-c', script], {
        address: '10.99.0.31',
      })

      expect([exit, output]).toEqual([0, expect.any(String)])

      const hosts = `127.0.0.1 localhost\n10.1.1.1 mine\n${files[hostsBlockPath]}`
      expect(output.startsWith(hosts)).toBe(true)

      const routes = output.split('\n').filter((line) => /^10\.(244|55)\./.test(line))
      expect(routes.map((line) => line.split(' ').slice(0, 3).join(' '))).toEqual([
        '10.55.0.0/24 via 10.99.0.99',
        '10.244.21.0/24 via 10.99.0.21',
        '10.244.22.0/24 via 10.99.0.22',
        '10.244.23.0/24 via 10.99.0.23',
        '10.244.32.0/24 via 10.99.0.32',
        // A removed node has pods until it is deleted.
        '10.244.99.0/24 via 10.99.0.99',
      ])
      expect(output).toContain('ip saddr 10.244.0.0/16 ip daddr != 10.244.0.0/16')
      expect(output.trim().endsWith('\n1')).toBe(true)
    },
  )
})

describe('the network watch of a node', () => {
  withSystemBinary('/usr/sbin/nft')('changes nothing while everything is there', async () => {
    const stubs = {
      '/usr/local/bin/sleep':
        '#!/bin/sh\necho >> /tmp/checks; [ "$(wc -l < /tmp/checks)" -le 2 ]\n',
      '/usr/local/bin/systemctl': '#!/bin/sh\necho "systemctl $*"\n',
    }

    const watch = '/usr/local/libexec/quorate/network-watch'
    const script = `mkdir -p /run/lock; ${unitCommand(networkUnit)}; ${watch}; echo end; nft flush ruleset; rm /tmp/checks; ${watch}`
    const { output } = await runInSandbox(
      root,
      { ...renderFiles(stacked(), 'w-1'), ...stubs },
      ['/bin/sh', '-c', script],
      {
        address: '10.99.0.31',
      },
    )

    const restart = 'systemctl restart quorate-network.service\n'
    expect(output).toBe(`end\n${restart}${restart}`)
  })
})

describe('the firewall of a host', () => {
  const base = (hook: string): string => `type filter hook ${hook} priority 0; policy drop;`
  withSystemBinary('/usr/sbin/xtables-nft-multi')(
    'gets the rules of the cluster once, and loses only them',
    async () => {
      const firewalls: Record<string, string> = {
        iptables:
          'iptables -P INPUT DROP; iptables -P FORWARD DROP; iptables -A INPUT -p tcp --dport 22 -m comment --comment mine -j ACCEPT',
        'nftables with the names of iptables': `nft 'table ip filter { chain INPUT { ${base('input')} tcp dport 22 accept; }; chain FORWARD { ${base('forward')} }; }'`,
        nftables: `nft 'table inet own { chain input { ${base('input')} tcp dport 22 accept; }; chain forward { ${base('forward')} }; }'`,
      }

      for (const [firewall, prepare] of Object.entries(firewalls)) {
        const script = `mkdir -p /run/lock; show() { nft -s list ruleset 2>/dev/null; }; rules() { show | grep -c accept; }
${prepare}; show >/tmp/before
set -a; . /etc/quorate/network; firewall=/usr/local/libexec/quorate/firewall
$firewall check || echo closed; $firewall open && $firewall check && first=$(rules)
$firewall open; [ "$(rules)" = "$first" ] && [ "$first" -gt 7 ] || echo "$first rules, then $(rules)"
MACHINES=10.99.0.99 $firewall open; show | grep 10.99.0.22
$firewall close; show | diff /tmp/before - && echo restored`

        const { output } = await runInSandbox(
          root,
          renderFiles(stacked(), 'cp-1'),
          ['/bin/sh', '-c', script],
          { address: '10.99.0.21' },
        )

        expect([firewall, output]).toEqual([firewall, 'closed\nrestored\n'])
      }
    },
  )

  withSystemBinary('/usr/sbin/xtables-nft-multi')(
    'gets rules for each family with dual stack, behind those of kube-proxy',
    async () => {
      const script = `mkdir -p /run/lock; show() { nft -s list ruleset 2>/dev/null; }
ip6tables -P FORWARD DROP; ip6tables -N KUBE-FORWARD; ip6tables -A FORWARD -j KUBE-FORWARD
nft 'table inet own { chain input { ${base('input')} }; }'; show >/tmp/before
set -a; . /etc/quorate/network; PODS6=fd00:1::/48 MACHINES6=fd00:2::1,fd00:2::2 IPVS_SERVICES=10.96.0.0/16,fd00:3::/112
firewall=/usr/local/libexec/quorate/firewall; $firewall open && $firewall check
ip6tables -S FORWARD | sed -n 's/ -m comment.*//; /^-A/p'; nft list table inet own | grep -o 'ip6* daddr [^ ]*\\|ip6 saddr.* tcp' | sort
env -i PATH="$PATH" $firewall close; show | diff /tmp/before - && echo restored`

      const { output } = await runInSandbox(
        root,
        renderFiles(stacked(), 'cp-1'),
        ['/bin/sh', '-c', script],
        { address: '10.99.0.21' },
      )

      expect(output.trim().split('\n')).toEqual([
        ...[
          '-j KUBE-FORWARD',
          '-d fd00:1::/48 -m conntrack --ctstate RELATED,ESTABLISHED',
          '-d fd00:1::/48 -m conntrack --ctstate DNAT',
          '-s fd00:2::2/128 -d fd00:1::/48',
          '-s fd00:2::1/128 -d fd00:1::/48',
          '-s fd00:1::/48',
        ].map((rule) => `-A FORWARD ${rule}`),
        ...[
          'ip daddr 10.96.0.0/16',
          'ip6 daddr fd00:3::/112',
          'ip6 saddr fd00:1::/48 tcp',
          'ip6 saddr { fd00:2::1, fd00:2::2 } tcp',
          'restored',
        ],
      ])
    },
  )

  withSystemBinary('/usr/sbin/xtables-nft-multi')(
    'accepts no packet of a pod before the network plugin has applied its policies',
    async () => {
      const script = `mkdir -p /run/lock
nft 'table ip calico { chain filter-FORWARD { type filter hook forward priority 0; drop; }; }'
iptables -P FORWARD DROP; iptables -N cali-FORWARD; iptables -A FORWARD -j cali-FORWARD; iptables -A FORWARD -j REJECT
set -a; . /etc/quorate/network; firewall=/usr/local/libexec/quorate/firewall
$firewall open && $firewall check && $firewall list | grep calico
nft list table ip calico | grep quorate; iptables -S FORWARD | sed -n 's/.* -j \\([^ ]*\\).*/\\1/p' | uniq`

      const { output } = await runInSandbox(
        root,
        renderFiles(stacked(), 'cp-1'),
        ['/bin/sh', '-c', script],
        { address: '10.99.0.21' },
      )

      expect(output.trim().split('\n')).toEqual(['cali-FORWARD', 'ACCEPT', 'REJECT'])
    },
  )
})

describe('the routes to the pods of a hosted cluster', () => {
  withSystemBinary('/usr/sbin/nft')('are set, updated from their file and removed', async () => {
    const cluster = stacked()
    const files = Object.fromEntries(
      guestRouteFiles(cluster).map(({ path, content }) => [path, String(content)]),
    )
    const [up, down] = [
      unitCommand(guestUnit(cluster.name)),
      unitCommand(guestUnit(cluster.name), 'ExecStop'),
    ]
    const show = "ip -4 route show proto 115 | sed 's/ dev .*//'"

    const script = `${up}; ${show}; sed -i 2,5d /etc/quorate/guest-*-pod-routes; ${up}; ${show}; ${down}; ${show}; echo end`
    const { exit, output } = await runInSandbox(root, files, ['/bin/sh', '-c', script], {
      address: '10.99.0.9',
    })
    const routes = ['21', '22', '23', '31', '32'].map((n) => `10.244.${n}.0/24 via 10.99.0.${n}`)

    expect([exit, output.trim().split('\n')]).toEqual([0, [...routes, routes[0], 'end']])
  })
})

describe('the health gate of an API server', () => {
  /**
   * Accepts connections without responding, or responds like etcd. It replaces the API server and
   * etcd, which this test does not cover.
   */
  const server = String.raw`use IO::Socket::INET; my ($at, $port) = @ARGV;
my $l = IO::Socket::INET->new(LocalAddr => $at, LocalPort => $port, Listen => 9, ReuseAddr => 1) or die; print "up\n"; close STDOUT;
while (my $c = $l->accept) { if ($port == 2381) { while (sysread $c, my $q, 4096) { syswrite $c, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok" } } }`
  const connect = String.raw`use IO::Socket::INET; print IO::Socket::INET->new(PeerAddr => $ARGV[0], PeerPort => 6443, Timeout => 5) ? "open\n" : "$!\n"`

  withSystemBinary('/usr/sbin/nft')(
    'rejects connections with the real nft while etcd does not respond, and leaves no rules',
    async () => {
      const files = {
        ...renderFiles(stacked(), 'cp-1'),
        '/run/server': server,
        '/run/connect': connect,
      }

      // A load balancer on the same machine listens at the same port of the virtual IP.
      const script = `ip address add 10.99.0.10/32 dev lo
probe() { for at in 10.99.0.21 10.99.0.10; do perl /run/connect $at; done; }
until_is() { n=0; until [ "$(probe)" = "$1" ]; do n=$((n + 1)); [ $n -lt 100 ] || { echo "never '$1': $(probe)"; exit 1; }; sleep 0.1; done; echo "$1"; }
perl /run/server 0.0.0.0 6443 & api=$!
initial=$(sleep 0.5; probe); echo "$initial"
${unitCommand(apiGateUnit)} & gate=$!
until_is "Connection refused
open"
sleep 4; until_is "Connection refused
open"
perl /run/server 127.0.0.1 2381 & etcd=$!
until_is "open
open"
# As when nftables.service reloads.
nft flush ruleset
kill -STOP $etcd
until_is "Connection refused
open"
kill -CONT $etcd
until_is "open
open"
kill $gate $api $etcd; wait 2>/dev/null
nft delete table inet quorate_api_gate && nft list ruleset
echo end`

      const { exit, output } = await runInSandbox(root, files, ['/bin/bash', '-c', script], {
        address: '10.99.0.21',
      })

      const lines = output
        .split('\n')
        .filter((line) =>
          /^(open|Connection refused|rejecting|accepting|never|end|nft|table)/.test(line),
        )

      expect([exit, lines]).toEqual([
        0,
        [
          ...['open', 'open'],
          ...['Connection refused', 'open'],
          ...['Connection refused', 'open'],
          ...['open', 'open'],
          ...['Connection refused', 'open'],
          ...['open', 'open', 'end'],
          'rejecting connections to the API server: etcd refuses connections',
          'accepting connections again: etcd answers',
          'rejecting connections to the API server: etcd did not answer for 0.3 s',
          'accepting connections again: etcd answers',
        ],
      ])
    },
  )
})

describe('the kubelet certificate script', () => {
  const link = 'readlink /var/lib/kubelet/pki/kubelet-client-current.pem'
  const files = {
    '/var/lib/kubelet/pki/kubelet-client-issued.pem': 'issued\n',
    '/run/link': guestFile('services/kubelet-certificate.sh'),
  }

  const run = async (script: string): Promise<string> =>
    (
      await runInSandbox(root, files, ['/bin/sh', '-c', `cd /var/lib/kubelet/pki; ${script}`])
    ).output.trim()

  it.skipIf(!canRun)(
    'links the issued certificate first, keeps a renewed one, and links a newer one',
    async () => {
      const issued = '/var/lib/kubelet/pki/kubelet-client-issued.pem'
      const renewed = '/var/lib/kubelet/pki/kubelet-client-2027.pem'
      expect(await run(`/run/link && ${link}`)).toBe(issued)

      const renew = `/run/link; touch -d 2001-01-01 ${issued}; echo new > ${renewed}; ln -sfn ${renewed} kubelet-client-current.pem`
      expect(await run(`${renew}; /run/link && ${link}`)).toBe(renewed)
      expect(await run(`${renew}; touch -d '+1 hour' ${issued}; /run/link && ${link}`)).toBe(issued)
      expect(await run(`ln -s /nowhere kubelet-client-current.pem; /run/link && ${link}`)).toBe(
        issued,
      )
    },
  )

  withSystemBinary('/usr/bin/openssl')('replaces a certificate that is not valid now', async () => {
    const year = 365 * 86_400_000
    const generateCertificateAt = async (nowMs: number): Promise<string> =>
      (await generateCa('kubelet', nowMs)).cert
    const valid = await generateCertificateAt(Date.now())

    const outcomes: [string, string][] = [
      [await generateCertificateAt(Date.now() + year), 'issued'],
      [await generateCertificateAt(Date.now() - 11 * year), 'issued'],
      [await generateCertificateAt(Date.now() - 5 * year), 'other'],
    ]

    for (const [other, expected] of outcomes) {
      const withBothCertificates = {
        ...files,
        '/var/lib/kubelet/pki/kubelet-client-issued.pem': valid,
        '/var/lib/kubelet/pki/kubelet-client-other.pem': other,
      }

      const script = `cd /var/lib/kubelet/pki; touch -d 2001-01-01 *issued.pem; ln -s kubelet-client-other.pem kubelet-client-current.pem; /run/link; ${link}`
      const { output } = await runInSandbox(root, withBothCertificates, ['/bin/sh', '-c', script])
      expect(output).toContain(`kubelet-client-${expected}.pem`)
    }
  })
})
