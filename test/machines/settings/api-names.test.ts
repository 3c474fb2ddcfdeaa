import { describe, expect, it } from 'vitest'
import { clusters, machine } from '../../support/lab/clusters.js'
import { settings } from '../../support/settings/names.setting.js'
import { createSettingsLab } from '../../support/settings/settings-lab.js'

const controlPlanes = [1, 2, 3].map((n) =>
  machine(`cp-${n}.corp.example`, 20 + n, ['control-plane', 'etcd']),
)

describe('a cluster with dots in the names of its machines', () => {
  const lab = createSettingsLab('t-names', settings, {
    machines: [
      machine('lb-1.corp.example', 11, ['balancer']),
      ...controlPlanes,
      machine('w-1', 31, ['worker']),
    ],
  })

  const [setting] = settings

  /**
   * The status of each request that a client sent to the endpoint during `work`, over a new
   * connection and without a retry.
   */
  const collectStatusesDuring = async (work: () => Promise<void>): Promise<string[]> => {
    const query =
      'curl -s -m 30 -o /dev/null -w "%{http_code}\\n" --cacert /etc/kubernetes/pki/ca.crt https://10.99.0.10:6443/version'
    await lab.ssh(
      'w-1',
      `: > /run/answers; systemd-run -q -u asking sh -c 'while sleep 0.2; do ${query}; done >> /run/answers'`,
    )
    await work()

    return (await lab.ssh('w-1', 'systemctl stop asking; cat /run/answers')).trim().split('\n')
  }

  it('gets names for its API without a failed request', async () => {
    await lab.prepare()
    await setting.expectOff(lab)
    expect(new Set(await collectStatusesDuring(() => lab.apply(settings)))).toEqual(
      new Set(['200']),
    )
    await setting.expectOn(lab)
  })

  it('works without DNS', async () => {
    const { out } = await lab.change('drill', lab.file, '--only', 'dns-lost')
    expect(out).toContain('1 of 1 fault passed')
  })

  it('loses the name in kubeconfigs only with --accept-loss', async () => {
    await expect(lab.apply([])).rejects.toThrow('Q4501')
    expect(new Set(await collectStatusesDuring(() => lab.apply([], '--accept-loss')))).toEqual(
      new Set(['200']),
    )

    await setting.expectOff(lab)
    await lab.down(lab.name)
  })
})

describe('a cluster whose endpoint has only a name, which does not resolve', () => {
  const name = 't-only-name'
  const { file, upTwice, ok, kubectl } = clusters(name)
  const machines = [controlPlanes[0], machine('w-1.corp.example', 31, ['worker'])]

  const path = file(name, {
    endpoint: { name: 'api.corp.example', port: 443 },
    balancer: 'external',
    machines,
  })

  it('comes up and grows', async () => {
    await upTwice(path)
    await ok(['machine', 'add', 'w-2.corp.example', '--file', path])

    const { out } = await kubectl(
      path,
      'get',
      'nodes',
      '-l',
      'kubernetes.io/hostname=w-2.corp.example',
    )

    expect(out).toMatch(/^w-2.corp.example +Ready/m)

    await ok(['check', path])
  })
})
