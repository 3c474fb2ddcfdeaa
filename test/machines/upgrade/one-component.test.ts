import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import type { ApplyResult } from '../../../src/operate/commands/apply.js'
import type { UpdateResult } from '../../../src/operate/commands/update/update.js'
import { recordPath } from '../../../src/steps/edits/last-written.js'
import { clusters } from '../../support/lab/clusters.js'

const name = 't-components'
const { write, run, ok, killedAt, settled, down } = clusters(name)
const file = write(
  name,
  renderInitialClusterFile({ name, controlPlanes: 3, workers: 2, balancers: 2, zones: 3 }),
)

describe('one component of a running cluster', () => {
  it('is updated on one load balancer after another, also after a kill', async () => {
    await ok(['up', file])
    const script = `packages='haproxy keepalived'\n${readFileSync('test/support/hosts/newer-packages.sh', 'utf8')}`
    for (const balancer of ['lb-1', 'lb-2']) await ok(['ssh', '--file', file, balancer, script])

    const listHolders = async (): Promise<string[]> =>
      JSON.parse((await ok(['status', file, '-o', 'json'])).out).observed
        .virtualIpHolders as string[]

    const initialHolders = await listHolders()
    const command = ['upgrade', '--only', 'balancers', file]
    expect((await ok([...command, '--dry-run'])).out).toMatch(
      /lb-1 +haproxy \S+ becomes \S+\+newer, keepalived/,
    )

    // The standby changes first. Its installation completes although nobody waits for it.
    const changedMachines: string[] = []
    await killedAt(command, (event) => {
      if (event.type === 'step.started' && event.step.startsWith('update/machine/')) {
        changedMachines.push(event.machine ?? '')
      }
      return changedMachines.length === 1
    })

    expect(changedMachines).not.toEqual(initialHolders)

    const { updates, clients, checks } = JSON.parse(
      (await ok([...command, '-o', 'json'])).out,
    ) as UpdateResult
    expect(updates.map((update) => update.machine)).toContain(initialHolders[0])
    expect(clients.find((client) => client.name === 'new connection, one retry')?.failed).toBe(0)
    expect(checks.filter((check) => check.verdict !== 'True')).toEqual([])
    expect(await listHolders()).toEqual(changedMachines)

    for (const balancer of ['lb-1', 'lb-2']) {
      const { out } = await ok([
        'ssh',
        '--file',
        file,
        balancer,
        'dpkg-query -W haproxy keepalived; head -n 1 /etc/haproxy/haproxy.cfg',
      ])

      expect(out.match(/\+newer$/gm)).toHaveLength(2)
      expect(out).toContain('Written by quorate')
    }

    expect((await ok(command)).out).toContain('nothing to do')
  })

  it('is updated alone: containerd, CoreDNS or etcd', async () => {
    const runOn = async (machine: string, script: string): Promise<string> =>
      (await ok(['ssh', '--file', file, machine, script])).out

    const updateComponent = async (component: string): Promise<string[]> => {
      const { updates, checks } = JSON.parse(
        (await ok(['upgrade', '--only', component, file, '-o', 'json'])).out,
      ) as UpdateResult
      expect(checks.filter((check) => check.verdict !== 'True')).toEqual([])

      return updates.map(
        (update) =>
          `${update.machine ?? 'cluster'} ${update.versions.map(({ name, from }) => `${name} ${from}`).join()}`,
      )
    }

    // The machines record another version than they run, as after a release of quorate with newer
    // binaries.
    const recordOldVersion = (name: string): string =>
      `sed -i 's/^${name} v.*/${name} v1.0.0/' /usr/local/share/quorate/versions`

    const pids = 'pidof containerd kubelet kube-proxy | sort'
    await runOn('w-1', recordOldVersion('containerd'))

    const [before, otherPids] = [
      await runOn('w-1', 'pidof containerd; pidof kubelet'),
      await runOn('w-2', pids),
    ]

    expect(await updateComponent('containerd')).toEqual(['w-1 containerd v1.0.0'])

    const after = (await runOn('w-1', 'pidof containerd; pidof kubelet')).split('\n')
    expect([
      after[0] === before.split('\n')[0],
      after[1] === before.split('\n')[1],
      await runOn('w-2', pids),
    ]).toEqual([false, true, otherPids])

    const annotations = { 'quorate.dev/version': 'v1.0.0' }
    const olderVersionPatch = JSON.stringify({ spec: { template: { metadata: { annotations } } } })
    await ok([
      'kubectl',
      '--file',
      file,
      '--',
      '-n',
      'kube-system',
      'patch',
      'deployment',
      'coredns',
      '-p',
      olderVersionPatch,
    ])

    await ok([
      'kubectl',
      '--file',
      file,
      '--',
      '-n',
      'kube-system',
      'rollout',
      'status',
      'deployment',
      'coredns',
    ])

    expect(await updateComponent('coredns')).toEqual(['cluster coredns v1.0.0'])

    const manifest = '/etc/kubernetes/manifests/etcd.yaml'
    // The record changes too. Otherwise quorate would see an edit by the user, and keep it.
    const change = `sed -i 's|dev/version: .*|dev/version: v1.0.0|' ${manifest} ${recordPath(manifest)}`

    // The kubelet would wait minutes for an API server that has no etcd member before it starts the
    // changed pod.
    const stop = 'systemctl stop kubelet; kill -KILL $(pidof etcd kube-apiserver)'
    await runOn('cp-2', `${recordOldVersion('etcd')}; ${stop}; ${change}; systemctl start kubelet`)
    while ((await run(['check', file])).exit !== 0);
    expect(await updateComponent('etcd')).toEqual(['cp-2 etcd v1.0.0'])
    expect(await runOn('cp-2', `cat ${manifest}`)).not.toContain('v1.0.0')

    // The next change of the whole cluster finds nothing to restart.
    const { changes } = JSON.parse((await ok(['up', file, '-o', 'json'])).out) as ApplyResult
    expect(changes.filter(({ step }) => !/^machines\/(upload|install)\//.test(step))).toEqual([])

    await settled(file)
  })

  it('is removed', () => down(name))
})
