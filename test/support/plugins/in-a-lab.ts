import { dirname, join } from 'node:path'
import { beforeAll, expect, it, vi } from 'vitest'
import { defaults } from '../../../src/config/defaults.js'
import { quickFaults } from '../../../src/drill/faults/table.js'
import { openLab } from '../../../src/lab/lab.js'
import { loadClusterOrDefault } from '../../../src/operate/access/load.js'
import { agnhostImage } from '../../../src/render/probe.js'
import { expectFaultsVerified } from '../drill/verified-faults.js'
import { clusters } from '../lab/clusters.js'
import { inOrder } from '../lab/in-order.js'
import { findHelm } from '../shop/helm.js'
import type { Plugin } from './plugins.js'

export const waitOptions = { timeout: 180_000, interval: 1000 }

const labels = { app: 'web' }

const web = {
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name: 'web' },
  spec: {
    replicas: 2,
    selector: { matchLabels: labels },
    template: {
      metadata: { labels },
      spec: {
        topologySpreadConstraints: [
          {
            maxSkew: 1,
            topologyKey: 'kubernetes.io/hostname',
            whenUnsatisfiable: 'ScheduleAnyway',
            labelSelector: { matchLabels: labels },
          },
        ],
        containers: [
          {
            name: 'web',
            image: agnhostImage(defaults),
            args: ['netexec', '--http-port=8080'],
            readinessProbe: {
              httpGet: { path: '/healthz', port: 8080 },
              periodSeconds: 2,
              timeoutSeconds: 5,
            },
          },
        ],
      },
    },
  },
}

/**
 * The example of a plugin in a lab, with an application. Adds the tests that all plugins share;
 * each needs the one before.
 */
export const testExampleInLab = async (plugin: Plugin) => {
  const name = `t-${plugin.name}`
  const lab = clusters(name)
  const options = {
    env: { PATH: `${dirname(await findHelm())}:${process.env.PATH}` },
    limitMs: 1_200_000,
  }

  const run = (...args: string[]) => lab.run(args, options)
  const ok = (...args: string[]) => lab.ok(args, options)
  const fileWith = (overrides = {}): string => lab.file(name, { ...plugin.spec, ...overrides })
  const file = fileWith()
  const kubectl = async (...args: string[]): Promise<string> =>
    (await lab.kubectl(file, ...args)).out

  const pods = async () =>
    JSON.parse(
      await kubectl(
        'get',
        'pods',
        '-l',
        'app=web',
        '--field-selector=status.phase=Running',
        '-o',
        'json',
      ),
    ).items.map(({ metadata, spec, status }) => ({
      name: metadata.name,
      node: spec.nodeName,
      address: status.podIP,
    }))

  /**
   * The name of the pod that responds when `from` connects to a host. Needs no API. Undefined if
   * none does.
   */
  const queryHostname = async (from, host: string, port: number): Promise<string | undefined> => {
    const url = `http://${from.address}:8080/dial?request=hostname&protocol=http&tries=1&host=${host}&port=${port}`
    return JSON.parse(await lab.ssh(file, from.node, `curl -sS -m 60 --noproxy '*' '${url}'`))
      .responses?.[0]
  }

  const expectConnected = async ([first, second]): Promise<void> => {
    expect(await queryHostname(first, second.address, 8080)).toBe(second.name)
    expect(await queryHostname(second, first.address, 8080)).toBe(first.name)
    expect(await queryHostname(first, 'web.default.svc', 80)).toMatch(/^web-/)
  }

  const expectWorking = async (): Promise<void> => {
    await kubectl('rollout', 'status', 'deployment/web', '--timeout=180s')
    await vi.waitFor(async () => expectConnected(await pods()), waitOptions)

    // After a power loss, `up` does not wait for the readiness probes of the plugin on control
    // planes.
    await vi.waitFor(() => ok('check', file), { timeout: 60_000, interval: 3000 })
  }

  inOrder()
  beforeAll(async () => {
    for (const { archive, reference } of plugin.images) {
      await ok('image', 'load', '--file', file, archive, '--name', reference)
    }
  })

  it('comes up, passes its checks, and needs no change', async () => {
    await ok('up', file)
    await ok('check', file)
    await kubectl('create', '-f', lab.write('web', JSON.stringify(web)))
    await kubectl('expose', 'deployment/web', '--port=80', '--target-port=8080')

    await expectWorking()
    expect((await pods()).map(({ node }) => node).sort()).toEqual(['w-1', 'w-2'])
    expect(JSON.parse((await ok('up', file, '-o', 'json')).out)).toMatchObject({ changed: 0 })
  })

  it('survives the quick drill, and the application the loss of a replica', async () => {
    const { exit, out, err } = await run(
      'drill',
      file,
      '--quick',
      '--probe',
      'http://web.default.svc/',
      '-o',
      'json',
    )

    // The length of an outage depends on the load of this computer.
    expect([0, 4], err).toContain(exit)

    const report = JSON.parse(out)
    expectFaultsVerified(report, [
      ...quickFaults.filter((id) => !['no-fault', 'quorum-lost', 'pacemaker-stop'].includes(id)),
      'worker-power',
    ])
    expect(report.applications[0], report.applications[0].says).toMatchObject({ verdict: 'pass' })
    await expectWorking()
  })

  it('keeps the pod network while all control planes are down', async () => {
    const runningPods = await pods()
    const machines = openLab(await loadClusterOrDefault(file, () => {}), lab.state)
    await Promise.all(['cp-1', 'cp-2', 'cp-3'].map((machine) => machines.powerOff(machine)))

    // Longer than the leases of the plugin, and than its clients wait for the API.
    for (
      const endMs = Date.now() + 75_000;
      Date.now() < endMs;
      await new Promise((resolve) => setTimeout(resolve, 2000))
    ) {
      await expectConnected(runningPods)
    }

    await ok('up', file)
    await expectWorking()
  })

  it('reboots a worker and a control plane', async () => {
    for (const machine of ['w-1', 'cp-1']) await ok('machine', 'reboot', machine, file)
    await expectWorking()
  })

  it('replaces a worker and a control plane', async () => {
    await ok('machine', 'replace', 'w-1', file, '--address', '10.99.0.33')
    await ok('machine', 'replace', 'cp-2', file, '--address', '10.99.0.24')
    await kubectl('rollout', 'restart', 'deployment/web')
    await expectWorking()
  })

  it('restores a backup', async () => {
    const backup = JSON.parse(
      (await ok('backup', 'create', file, '--to', lab.cwd, '-o', 'json')).out,
    )
    await kubectl('delete', 'service,deployment', 'web')
    await ok('restore', join(lab.cwd, backup.name), file, '--yes', name)

    await expectWorking()
  })

  return { ...lab, name, file, run, ok, kubectl, pods, queryHostname, expectWorking }
}
