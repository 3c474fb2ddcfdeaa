import { describe, expect, it } from 'vitest'
import { clusters, machine, started } from '../../support/lab/clusters.js'

const name = 't-take-back'
const { run, ok, file, ssh, kubectl } = clusters(name)

const machines = [1, 2, 3].map((n) =>
  machine(`cp-${n}`, 10 + n, ['control-plane', 'etcd', 'balancer']),
)

const withFlags = (extraArgs: object): string =>
  file(name, { machines, timing: 'fast', controlPlane: { extraArgs } })

const manifest = '/etc/kubernetes/manifests/kube-scheduler.yaml'

describe('the static pods of a control plane', () => {
  const path = withFlags({})
  const runOnAll = (script: string): Promise<string[]> =>
    Promise.all(machines.map((machine) => ssh(path, machine.name, script)))

  it('end the first build with their own error if they reject a file', async () => {
    const { exit, err } = await run([
      'up',
      withFlags({ apiServer: { 'audit-policy-file': '/absent' } }),
    ])
    expect([exit, err]).toEqual([4, expect.stringMatching(/Q5957.*log: .*\/absent/s)])

    await ok(['up', withFlags({})])
  })

  it('do not restart with a flag that their component cannot parse', async () => {
    const before = await runOnAll('pidof kube-apiserver')
    const { exit, err } = await run(['up', withFlags({ apiServer: { 'event-ttl': 'soon' } })])
    expect([exit, err]).toEqual([2, expect.stringMatching(/Q4520.*invalid argument "soon"/s)])
    expect(await runOnAll('pidof kube-apiserver')).toEqual(before)
  })

  it('are rolled back if a component exits with an error, and the change stops there', async () => {
    const { exit, err } = await run([
      'up',
      withFlags({ apiServer: { 'audit-policy-file': '/absent' } }),
    ])

    expect([exit, err]).toEqual([1, expect.stringMatching(/Q4352.*\/absent/s)])
    expect(err).toMatch(/Q4045: cp-\d, cp-\d not changed/)

    // Each one opens a new connection, so requests to the broken API server would be detected.
    for (let n = 0; n < 10; n++) await kubectl(path, 'create', 'configmap', `written-${n}`)
    await ok(['check', withFlags({})])
  })

  it('are rolled back if etcd exits with an error', async () => {
    const etcd = { extraArgs: { 'log-outputs': '/absent/etcd.log' } }
    const { exit, err } = await run(['up', file(name, { machines, timing: 'fast', etcd })])

    expect([exit, err]).toEqual([1, expect.stringMatching(/Q4352.*etcd ends with an error/s)])
    await ok(['check', withFlags({})])
  })

  it('leave their node Ready, although its kubelet had no API server for longer than the grace period', async () => {
    const selector = 'reason=NodeNotReady,source=node-controller'
    const events = await kubectl(path, 'get', 'events', '-A', '--field-selector', selector)
    expect(events).toMatchObject({ exit: 0, out: '' })
  })

  it('are rolled back without quorate', async () => {
    let target = ''
    const waitForRestartStart =
      'until systemctl is-active --quiet quorate-restart; do sleep 0.1; done'
    const killedRun = await run(
      ['up', withFlags({ scheduler: { config: '/absent' } }), '-o', 'events'],
      {
        onEvent: (event, { pid }) => {
          if (target || !started('control-plane/start/')(event)) return
          target = event.machine
          void ssh(path, target, waitForRestartStart).then(() => process.kill(pid, 'SIGKILL'))
        },
      },
    )

    expect(killedRun.out).not.toContain('"run.finished"')

    const waitForRestartEnd =
      'while systemctl is-active --quiet quorate-restart; do sleep 0.5; done; sleep 2'
    expect(
      await ssh(
        path,
        target,
        `${waitForRestartEnd}; tail -n 1 /var/lib/quorate/restart/failure; grep -c absent ${manifest}; pidof kube-scheduler`,
      ),
    ).toMatch(/^taken-back healthy\n0\n\d+\n$/)
  })

  it('have that failure reported by the next command, and keep an edit until quorate has something new for that manifest', async () => {
    await ssh(path, 'cp-1', `sed -i '/- kube-scheduler$/a\\    - --v=1' ${manifest}`)
    const { err } = await ok(['up', withFlags({})])
    expect(err).toMatch(/the restart by an earlier command failed \(Q4352\): kube-scheduler/)
    expect(await ssh(path, 'cp-1', `cat ${manifest}`)).toContain('--v=1')

    const { out } = await run(['plan', withFlags({ scheduler: { v: '2' } }), '-o', 'json'])
    expect(out).toMatch(/extraArgs\.scheduler",\s*"kept": ?false/)

    withFlags({})
  })

  it('restart an API server whose files were deleted, when its machine is replaced', async () => {
    const wipe = 'rm -rf /var/lib/etcd/member /etc/kubernetes/pki /etc/kubernetes/manifests/*'
    const before = await ssh(
      path,
      'cp-1',
      `systemctl stop kubelet; kill -9 $(pidof etcd); ${wipe}; pidof kube-apiserver`,
    )

    const { err } = await ok(['machine', 'replace', 'cp-1', path])
    expect(await ssh(path, 'cp-1', 'pidof kube-apiserver'), err).not.toBe(before)
  })

  it('have their replaced versions listed, and deleted after a confirmation', async () => {
    const directory = '/var/lib/quorate/set-aside/20260101T000000Z'
    await ssh(path, 'cp-2', `mkdir -p ${directory}`)
    expect((await ok(['set-aside', 'list', path])).out).toContain(directory)
    expect((await run(['set-aside', 'prune', path])).exit).not.toBe(0)
    expect((await ok(['set-aside', 'prune', path, '--yes', name])).out).toContain(
      `cp-2: deleted ${directory}`,
    )
    expect((await ok(['set-aside', 'list', path])).out).not.toContain(directory)
  })
})
