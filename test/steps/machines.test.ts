import { describe, expect, it } from 'vitest'
import { sha256 } from '../../src/base/sha256.js'
import type { FileSpec, ManagedFile } from '../../src/model/managed-file.js'
import { retireBalancer } from '../../src/steps/balancer.js'
import type { StepContext } from '../../src/steps/context.js'
import { configureMachine } from '../../src/steps/machines.js'
import { obsoleteFiles, removeObsoleteFilesScript } from '../../src/steps/obsolete-files.js'
import { clearPendingUnitsScript, pendingUnitsPath } from '../../src/steps/pending-units.js'
import { balancerConfigPaths } from '../../src/steps/units.js'
import { renderKeepCopiesScript } from '../../src/steps/user-files.js'

const files: ManagedFile[] = [
  {
    path: '/etc/systemd/system/haproxy.service.d/quorate.conf',
    content: '[Service]\n',
    unit: 'haproxy.service',
  },
  { path: '/etc/sysctl.d/90-quorate.conf', content: 'net.ipv4.ip_forward=1\n' },
  { path: '/etc/quorate.conf', content: 'x' },
]

/** A simulated machine. Optionally, quorate is killed after the n-th command. */
const fakeHost = (
  activeUnits: string[] = [],
  cluster: object = { machines: [], balancer: 'haproxy-keepalived' },
  desired = files,
  written = balancerConfigPaths.filter((path) => !/corosync|pacemaker/.test(path)),
  outdated: string[] = [],
) => {
  const disk = new Map<string, string>()
  const output: string[] = []
  const notes: string[] = []
  let commandsUntilKill = Number.POSITIVE_INFINITY

  const countCommand = (): void => {
    if (commandsUntilKill-- <= 0) throw new Error('killed')
  }

  const machine = {
    write: async (specs: readonly FileSpec[]) => {
      countCommand()
      const changedFiles = specs.filter(({ path, content }) => disk.get(path) !== content)
      for (const { path, content } of changedFiles) disk.set(path, String(content))
      return changedFiles.map(({ path }) => path)
    },
    read: async (path: string) => disk.get(path),
    sh: async (script: string) => {
      countCommand()
      if (script.startsWith('# guest/edits/')) return { stdout: '' }

      output.push(
        ...script
          .split('\n', script.startsWith('# guest/virtual-ip/') ? 1 : undefined)
          .filter(Boolean),
      )

      if (script.includes(clearPendingUnitsScript)) disk.delete(pendingUnitsPath)
      if (script === removeObsoleteFilesScript) for (const path of obsoleteFiles) disk.delete(path)
      return { stdout: '' }
    },
  }

  const ctx = {
    cluster,
    fleet: { machine: () => machine, isLab: false },
    emit: ({ text }: { text: string }) => notes.push(text),
    facts: async () => ({
      files: Object.fromEntries([...disk].map(([path, content]) => [path, sha256(content)])),
      units: Object.fromEntries(activeUnits.map((unit) => [unit, 'active'])),
      written,
      addresses: {},
      reachable: true,
      machine: 'm',
      outdated,
    }),
    desired: async () => desired,
    inService: async () => false,
    invalidateCache: () => {},
    updateCachedFacts: () => {},
  } as unknown as StepContext

  const configure = async (commands = Number.POSITIVE_INFINITY): Promise<string[]> => {
    output.length = 0
    commandsUntilKill = commands
    await configureMachine
      .run(ctx, 'm')
      .catch((error: Error) => expect(error.message).toBe('killed'))

    return [...output]
  }

  const retire = async (): Promise<string[]> => {
    output.length = 0
    await retireBalancer.run(ctx, 'm')
    return [...output]
  }

  const observe = () => configureMachine.observe(ctx, 'm')
  const interrupts = async () =>
    observe().then((status) => (status.state === 'todo' ? status.interrupts : undefined))

  return { disk, notes, configure, retire, interrupts, state: async () => (await observe()).state }
}

const notifyCommands = [
  'set -e',
  'systemctl daemon-reload',
  'sysctl -q -e -p /etc/sysctl.d/90-quorate.conf',
]

describe('the files of a machine', () => {
  it('are written, and systemd and the kernel are notified', async () => {
    const { configure, state } = fakeHost()

    expect(await configure()).toEqual([...notifyCommands, clearPendingUnitsScript])
    expect(await state()).toBe('done')
  })

  it('are processed by the next run if quorate was killed after writing them', async () => {
    const { configure, state } = fakeHost()

    expect(await configure(1)).toEqual([])
    expect(await state()).toBe('todo')
    expect(await configure()).toEqual([...notifyCommands, clearPendingUnitsScript])
    expect(await state()).toBe('done')
  })

  it('restart a running unit even if quorate was killed before that', async () => {
    const { configure, state } = fakeHost(['haproxy.service'])

    expect(await configure(2)).toEqual(notifyCommands)
    expect(await state()).toBe('todo')
    expect(await configure()).toEqual([
      ...notifyCommands,
      'systemctl restart haproxy.service',
      clearPendingUnitsScript,
    ])
    expect(await state()).toBe('done')
  })

  it("return the owner's containerd configuration, but not in place of a desired one", async () => {
    const path = '/etc/containerd/config.toml'
    const script = '# guest/install/return-containerd-config.sh'

    expect(await fakeHost([], undefined, files, [path]).configure()).toContain(script)
    expect(await fakeHost([], undefined, files, []).configure()).not.toContain(script)

    const inLab = fakeHost([], undefined, [{ path, content: 'x' }], [path])
    expect(await inLab.configure()).not.toContain(script)
  })

  it('of an earlier version are removed, even without other changes', async () => {
    const { disk, configure, state } = fakeHost(['haproxy.service'])
    await configure()
    disk.set(obsoleteFiles[0] ?? '', '')
    expect(await state()).toBe('todo')

    await configure()
    expect([await state(), disk.has(obsoleteFiles[0] ?? '')]).toEqual(['done', false])
  })

  it('restart a proxy that loses the virtual IP only after its clients have moved, even if quorate was killed in between', async () => {
    const machine = { name: 'm', address: '10.99.0.21', roles: ['control-plane', 'etcd'] }
    const { configure, retire, state } = fakeHost(['haproxy.service', 'keepalived.service'], {
      machines: [machine],
      balancer: 'node-local',
      endpoint: machine,
    })

    for (const run of [1, 2]) {
      expect((await configure()).join(), `run ${run}`).not.toMatch(/haproxy|rm -f/)
      expect(await state()).toBe('todo')
    }

    const [restart, clearPending, ...remainingCommands] = await retire()
    expect([restart, clearPending]).toEqual([
      'systemctl restart haproxy.service',
      clearPendingUnitsScript,
    ])
    expect(remainingCommands).toEqual(['# guest/virtual-ip/keepalived/retire.sh'])
    expect(await state()).toBe('done')
  })

  it('restart only Corosync if Pacemaker, which restarts with it, has new files too', async () => {
    const units = ['corosync.service', 'pacemaker.service']
    const changedFiles = units.map((unit) => ({
      path: `/etc/systemd/system/${unit}.d/quorate.conf`,
      content: 'new',
      unit,
    }))

    const output = await fakeHost(units, undefined, changedFiles).configure()
    expect(output.filter((line) => line.includes('restart'))).toEqual([
      'systemctl restart corosync.service',
    ])
  })

  it('restart haproxy only once if the address of its listening socket changes', async () => {
    const changedFiles: ManagedFile[] = [
      {
        path: '/etc/haproxy/haproxy.cfg',
        content: 'bind 10.99.0.9',
        unit: 'haproxy.service',
        action: 'reload',
      },
      {
        path: '/etc/systemd/system/quorate-api.socket',
        content: 'ListenStream=10.99.0.9',
        unit: 'quorate-api.socket',
      },
    ]

    const { configure } = fakeHost(
      ['haproxy.service', 'quorate-api.socket'],
      undefined,
      changedFiles,
    )
    expect((await configure()).filter((line) => /^systemctl re(load|start)/.test(line))).toEqual([
      'systemctl restart quorate-api.socket',
    ])
    expect(await fakeHost(['haproxy.service'], undefined, changedFiles).configure()).toContain(
      'systemctl reload haproxy.service',
    )
  })

  it('change the configuration of kubelets on one machine after another, and their certificates at once', async () => {
    const kubelet: ManagedFile = {
      path: '/etc/kubernetes/kubelet.conf',
      content: 'server: x',
      unit: 'kubelet.service',
    }

    expect(await fakeHost(['kubelet.service'], undefined, [kubelet]).interrupts()).toEqual([
      'kubelet',
    ])
    expect(
      await fakeHost(['kubelet.service'], undefined, [
        { ...kubelet, path: '/var/lib/kubelet/config.yaml' },
      ]).interrupts(),
    ).toEqual(['kubelet'])

    const certificate = {
      ...kubelet,
      path: '/var/lib/kubelet/pki/kubelet.crt',
      content: '-----BEGIN CERTIFICATE-----',
    }

    expect(await fakeHost(['kubelet.service'], undefined, [certificate]).interrupts()).toEqual([])
  })

  it('restart containerd on one host after another, because the user may have changed its configuration', async () => {
    const settings: ManagedFile = {
      path: '/etc/containerd/quorate.toml',
      content: 'x',
      unit: 'containerd.service',
    }

    const host = fakeHost(['containerd.service'], undefined, [settings])
    expect(await host.interrupts()).toEqual(['kubelet'])
    expect(await host.configure()).toContain('systemctl restart containerd.service')
  })

  it('restart the kubelet of a worker only when its new endpoint responds, and that of a control plane at once', async () => {
    const kubelet: ManagedFile = {
      path: '/etc/kubernetes/kubelet.conf',
      content: 'server: x',
      unit: 'kubelet.service',
    }

    const cluster = (role: string, balancer: string) => ({
      machines: [{ name: 'm', address: '10.99.0.31', roles: [role] }],
      balancer,
      endpoint: { address: '10.99.0.10', port: 6443 },
    })

    const waitsForEndpoint = async (role: string, balancer: string): Promise<boolean> => {
      const { configure } = fakeHost(['kubelet.service'], cluster(role, balancer), [kubelet])
      const lines = await configure()
      expect(lines.filter((line) => /^systemctl .* kubelet.service$/.test(line))).toHaveLength(1)
      return lines.includes('api=https://10.99.0.10:6443')
    }

    expect(await waitsForEndpoint('worker', 'haproxy-keepalived')).toBe(true)
    expect(await waitsForEndpoint('worker', 'external')).toBe(true)
    expect(await waitsForEndpoint('worker', 'node-local')).toBe(false)
    expect(await waitsForEndpoint('control-plane', 'haproxy-keepalived')).toBe(false)
  })
})

describe('a replaced binary', () => {
  const outdated = (...roles: string[]) => {
    const cluster = {
      machines: [{ name: 'm', address: '10.99.0.31', roles }],
      balancer: 'node-local',
    }

    return fakeHost(
      ['kubelet.service', 'containerd.service'],
      cluster,
      files,
      [],
      ['containerd.service', 'kubelet.service'],
    )
  }

  const restarts = (lines: readonly string[]): string[] =>
    lines.filter((line) => line.startsWith('systemctl restart'))

  it('is restarted by its unit, the container runtime before the kubelet', async () => {
    const lines = await outdated('worker').configure()
    expect(restarts(lines)).toEqual([
      'systemctl restart containerd.service',
      'systemctl restart kubelet.service',
    ])
  })

  it('is restarted on a control plane together with the static pods', async () => {
    const host = outdated('control-plane')
    expect(restarts(await host.configure())).toEqual(['systemctl restart containerd.service'])
  })
})

describe('services that the user runs on a host', () => {
  const clusterWithRoles = (...roles: string[]) => ({
    machines: [{ name: 'm', address: '10.99.0.21', roles }],
    balancer: 'haproxy-keepalived',
    endpoint: { address: '10.99.0.10', port: 6443 },
  })

  const runningUnits = ['haproxy.service', 'nginx.service', 'keepalived.service']

  it('keep running if the cluster does not need them', async () => {
    expect(await fakeHost(runningUnits, clusterWithRoles('worker'), files, []).retire()).toEqual([])
    expect((await fakeHost(runningUnits, clusterWithRoles('worker')).retire()).join()).toMatch(
      /keepalived.*haproxy.*nginx/,
    )
  })

  it('do not get the configuration of the cluster', async () => {
    const host = fakeHost(runningUnits, clusterWithRoles('balancer'), files, [])
    // A service without its configuration serves no users.
    expect(await host.state()).toBe('todo')

    host.disk.set('/etc/haproxy/haproxy.cfg', 'frontend shop')
    expect(await host.state()).toBe('blocked')
    expect(await fakeHost(runningUnits, clusterWithRoles('balancer')).state()).toBe('todo')
  })
})

describe('replaced configuration of a host', () => {
  const path = '/etc/haproxy/haproxy.cfg'
  const config: ManagedFile[] = [{ path, content: '# Written by quorate\n' }]

  it('is kept next to the new one, and the user is warned', async () => {
    const host = fakeHost([], undefined, config, [])
    host.disk.set(path, '[registry]')

    expect(`${(await host.configure()).join('\n')}\n`).toContain(renderKeepCopiesScript([path]))
    expect(host.notes).toEqual([expect.stringContaining(`replaced ${path}`)])
  })

  it('is not kept if quorate wrote it', async () => {
    const host = fakeHost([], undefined, config, [path])
    host.disk.set(path, '# Written by quorate: older')

    expect((await host.configure()).join()).not.toContain('before-quorate')
    expect(host.notes).toEqual([])
  })
})
