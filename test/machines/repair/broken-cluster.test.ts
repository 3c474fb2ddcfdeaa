// A change that repairs a failure is not blocked by that failure.
import { describe, expect, it } from 'vitest'
import { clusters, machine } from '../../support/lab/clusters.js'
import { inOrder } from '../../support/lab/in-order.js'

const name = 't-repairs'
const lab = clusters(name)
const mebibyte = 1024 ** 2

describe('a broken cluster', () => {
  inOrder()

  const balancers = [1, 2].map((n) => machine(`lb-${n}`, 10 + n, ['balancer']))
  const nodes = [1, 2, 3].map((n) =>
    machine(`cp-${n}`, 20 + n, ['control-plane', 'etcd', 'worker']),
  )

  const writeFile = (quotaMiB: number, fields = {}): string =>
    lab.file(name, {
      machines: [...balancers, ...nodes],
      etcd: { extraArgs: { 'quota-backend-bytes': quotaMiB * mebibyte } },
      ...fields,
    })
  const file = writeFile(64)

  it('is built', () => lab.ok(['up', file]))

  it('names the quota as the repair if its objects fill etcd', async () => {
    const configMap = JSON.stringify({
      apiVersion: 'v1',
      kind: 'ConfigMap',
      metadata: { generateName: 'fill-' },
      data: { text: 'x'.repeat(1_000_000) },
    })
    const objects = lab.write('fill', configMap.repeat(70))
    await expect(lab.kubectl(file, 'create', '-f', objects)).rejects.toThrow('space exceeded')

    for (const command of ['check', 'up']) {
      const { exit, out, err } = await lab.run([command, file])
      expect([exit, out + err]).toEqual([4, expect.stringMatching(/Q5104.*raise quota-backend/s)])
    }
  })

  it('renews its certificates while etcd is full, and still reports the alarm', async () => {
    const readCertificate = () => lab.ssh(file, 'cp-1', 'cat /etc/kubernetes/pki/apiserver.crt')
    const before = await readCertificate()

    const { exit, out, err } = await lab.run(['certs', 'renew', file])

    expect([exit, out]).toEqual([4, expect.stringContaining('Q5104')])
    expect(err).not.toMatch(/^error/m)
    expect(await readCertificate()).not.toBe(before)
  })

  it('accepts writes with a larger quota, even after a kill and with another edit', async () => {
    writeFile(256, { dns: { replicas: 3 } })
    await lab.killedAt(
      ['up', file],
      (event) =>
        event.type === 'step.done' && event.changed && event.step.startsWith('control-plane/start'),
    )

    await lab.upTwice(file)

    await lab.kubectl(file, 'create', 'configmap', 'after')
  })

  it('gets its endpoint back if both load balancers run with a wrong file', async () => {
    const script = `sed -i -E '/^ *server /s/:6443/:6444/' /etc/haproxy/haproxy.cfg && systemctl restart haproxy`
    for (const balancer of balancers) await lab.ssh(file, balancer.name, script)
    expect((await lab.run(['check', file])).exit).toBe(4)

    await lab.ok(['up', file, '--overwrite'])

    await lab.kubectl(file, 'get', 'configmap', 'after')
  })

  it('reboots the load balancer that is broken', async () => {
    await lab.ssh(file, 'lb-2', 'systemctl stop keepalived')

    await lab.ok(['machine', 'reboot', 'lb-2', file])

    expect(await lab.ssh(file, 'lb-2', 'systemctl is-active keepalived')).toBe('active\n')
  })
})
