import { readFileSync } from 'node:fs'
import { describe, expect, it, vi } from 'vitest'
import { findTarget } from '../../../src/operate/access/find-target.js'
import { openSession } from '../../../src/operate/access/session.js'
import { configureMachine } from '../../../src/steps/machines.js'
import { clusters, machine } from '../../support/lab/clusters.js'

const name = 't-edits'
const lab = clusters(name)
const { ok, run, ssh, kubectl } = lab

const machines = [
  machine('cp-1', 21, ['control-plane', 'etcd', 'balancer']),
  machine('w-1', 31, ['worker']),
  machine('w-2', 32, ['worker']),
]

const file = lab.file(name, { machines })
const kubelet = '/var/lib/kubelet/config.yaml'
const haproxy = '/etc/haproxy/haproxy.cfg'

const readCorefile = async () =>
  (
    await kubectl(
      file,
      '-n',
      'kube-system',
      'get',
      'cm',
      'coredns',
      '-o',
      'jsonpath={.data.Corefile}',
    )
  ).out

describe('manual edits', () => {
  it('are kept by a change that has nothing new for them', async () => {
    await ok(['up', file])
    const data = {
      Corefile: `${await readCorefile()}corp.example:53 {\n    forward . 10.99.0.254\n}\n`,
    }

    await kubectl(
      file,
      '-n',
      'kube-system',
      'patch',
      'cm',
      'coredns',
      '-p',
      JSON.stringify({ data }),
    )

    await ssh(file, 'w-1', `echo 'maxPods: 77' >> ${kubelet}`)
    await ssh(file, 'cp-1', `sed -i 1d ${haproxy}`)
    await ok(['machine', 'add', 'w-3', '--file', file])
    expect(await readCorefile()).toBe(data.Corefile)
    expect(await ssh(file, 'w-1', `cat ${kubelet}`)).toContain('maxPods: 77')

    const { out } = await ok(['plan', file, '--exit-code'])
    expect(out).toMatch(/config.yaml on w-1 {2}\[kept\]/)
    expect(out).toContain('+ maxPods: 77')
  })

  it('stop a change that would overwrite them', async () => {
    const otherFile = lab.write(
      'other',
      readFileSync(file, 'utf8').replace('spec:\n', 'spec:\n  timing: wide-area\n'),
    )
    const { out } = await run(['plan', otherFile])

    expect(out).toMatch(/config.yaml on w-1 {2}\[lost; requires --overwrite\]/)

    const result = await run(['up', otherFile])
    expect([result.exit === 0, result.err]).toEqual([false, expect.stringContaining('--overwrite')])
    expect(await ssh(file, 'w-1', `cat ${kubelet}`)).toContain('maxPods: 77')

    await ok(['plan', file, '--exit-code'])
  })

  it('stop the replacement of their machine', async () => {
    const { exit, err } = await run(['machine', 'replace', 'w-1', file, '--address', '10.99.0.41'])
    expect([exit === 0, err]).toEqual([false, expect.stringContaining(kubelet)])
  })

  it('are set aside by --overwrite', async () => {
    await ok(['up', file, '--overwrite'])
    expect(await readCorefile()).not.toContain('corp.example')
    expect(await ssh(file, 'w-1', `cat ${kubelet}`)).not.toContain('maxPods: 77')
    expect(await ssh(file, 'w-1', `cat /var/lib/quorate/set-aside/*${kubelet}`)).toContain(
      'maxPods: 77',
    )
    expect(
      await ssh(
        file,
        'cp-1',
        'cat /var/lib/quorate/set-aside/*/objects/ConfigMap/kube-system/coredns.yaml',
      ),
    ).toContain('corp.example')
  })
})

describe('a configuration that does not become healthy', () => {
  it.each([
    ['kubelet', 'w-2', kubelet, 'maxPods: many\n'],
    ['containerd', 'w-2', '/etc/containerd/config.toml', '[broken\n'],
    // The check of the configuration passes, but the port is in use.
    ['haproxy', 'cp-1', haproxy, 'listen taken\n  bind 127.0.0.1:10248\n'],
    [
      'keepalived',
      'cp-1',
      '/etc/systemd/system/keepalived.service.d/quorate.conf',
      'ExecStartPre=/bin/false\n',
    ],
  ])('is rolled back: %s', async (unit, host, path, invalidText) => {
    vi.stubEnv('QUORATE_STATE', lab.state)
    const before = await ssh(file, host, `cat ${path}`)
    const session = await openSession(await findTarget(file, () => {}), {
      emit: () => {},
      bundleDigest: '',
      readOnly: false,
    })

    try {
      const files = (await session.ctx.desired(host)).map((managedFile) =>
        managedFile.path === path
          ? { ...managedFile, content: managedFile.content + invalidText }
          : managedFile,
      )
      const error = await configureMachine
        .run({ ...session.ctx, desired: async () => files }, host)
        .catch((error) => error)

      expect(error).toMatchObject({ problem: { code: 'Q4334', data: { unit: `${unit}.service` } } })
    } finally {
      await session.close()
    }

    expect(await ssh(file, host, `systemctl is-active --quiet ${unit} && cat ${path}`)).toBe(before)
  })

  it('leaves nothing to do', () => lab.settled(file))
})
