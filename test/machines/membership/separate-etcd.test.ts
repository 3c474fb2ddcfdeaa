import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import type { Role } from '../../../src/model/cluster.js'
import type { ClientStats } from '../../../src/model/event.js'
import { clusters, machine, started } from '../../support/lab/clusters.js'

const name = 't-separate-etcd'
const { cwd, file, killedAt, kubectl, ok, run, settled, ssh, down } = clusters(name)

describe('etcd on dedicated machines', () => {
  const buildControlPlanes = (extraRoles: Role[]) =>
    [1, 2, 3].map((n) => machine(`c-${n}`, 20 + n, ['control-plane', 'balancer', ...extraRoles]))

  const members = [1, 2, 3].map((n) => machine(`e-${n}`, 14 + n, ['etcd']))
  const stacked = file(name, { machines: buildControlPlanes(['etcd']) }, 'stacked')
  const path = file(name, { machines: [...members, ...buildControlPlanes([])] })

  /**
   * Applies the file. Clients that repeat a failed request once must not notice it. Returns the
   * names of the members.
   */
  const moveTo = async (path: string): Promise<string[]> => {
    const { out, err } = await ok(['up', path, '-o', 'json'])
    const { clients } = JSON.parse(out) as { clients: ClientStats[] }
    expect(clients.find((client) => client.name === 'new connection, one retry')?.failed, err).toBe(
      0,
    )

    await settled(path)
    const rows = JSON.parse((await ok(['etcd', 'members', path, '-o', 'json'])).out) as {
      member: string
    }[]

    return rows.map((row) => row.member).sort()
  }

  const readEtcdState = (host: string): Promise<string> =>
    ssh(
      path,
      host,
      'ls /etc/kubernetes/manifests /var/lib/etcd; systemctl is-active quorate-api-gate || true',
    )

  it('gets the members of a running cluster from its control planes, also after an interruption', async () => {
    await ok(['up', stacked])
    await kubectl(stacked, 'create', 'configmap', 'kept')
    expect((await ok(['plan', path])).out.match(/^(First|Then), .*/gm)).toEqual([
      'First, new etcd members join',
      'Then, the API servers use them, and the previous members leave',
    ])

    await killedAt(['up', path], started('control-plane/start'))
    expect(await moveTo(path)).toEqual(['e-1', 'e-2', 'e-3'])
    for (const { name: host } of buildControlPlanes([])) {
      expect(await readEtcdState(host)).not.toMatch(/etcd\.yaml|member|^active/m)
    }
  })

  it('runs as a systemd service, and every API server uses every member', async () => {
    expect(await ssh(path, 'e-1', 'systemctl is-active etcd')).toBe('active\n')
    expect(await ssh(path, 'c-2', 'systemctl is-active quorate-etcd-checks')).toBe('active\n')

    const flags = await ssh(
      path,
      'c-2',
      'grep -o -- --etcd-servers=.* /etc/kubernetes/manifests/kube-apiserver.yaml',
    )

    expect(flags.trim()).toBe(
      '--etcd-servers=https://10.99.0.15:2379,https://10.99.0.16:2379,https://10.99.0.17:2379',
    )
  })

  it('recovers with the data of one member, and is restored to a backup, while the API servers are on other machines', async () => {
    const listConfigMaps = async (): Promise<string> =>
      (await kubectl(path, 'get', 'configmaps', '-o', 'name')).out.replaceAll('configmap/', '')

    const backups = join(cwd, 'backups')
    await kubectl(path, 'create', 'configmap', 'before')
    await ok(['backup', 'create', path, '--to', backups])
    await kubectl(path, 'create', 'configmap', 'later')

    const wipeMember =
      'systemctl kill -s KILL etcd; systemctl stop etcd; rm -rf /var/lib/etcd/member; systemctl start --no-block etcd'
    await Promise.all(['e-2', 'e-3'].map((host) => ssh(path, host, wipeMember)))
    await ok(['recover', path, '--yes', name])

    expect(await listConfigMaps()).toMatch(/before\n.*later/s)

    const [backup] = JSON.parse((await ok(['backup', 'list', backups, '-o', 'json'])).out) as {
      name: string
    }[]
    await ok(['restore', join(backups, backup?.name ?? ''), '--yes', name])

    expect(await listConfigMaps()).not.toContain('later')
    expect(await listConfigMaps()).toContain('before')

    await settled(path)
  })

  it('replaces a member with corrupt data, after which etcd serves again', async () => {
    // Raises the alarm as etcd does when the hashes of the members differ.
    const credentials = '--cacert ca.crt --cert server.crt --key server.key'
    const raiseAlarm = `cd /etc/kubernetes/pki/etcd
ask() { curl -sf ${credentials} "https://10.99.0.16:2379/v3/maintenance/$1" -d "$2"; }
id=$(ask status '{}' | sed 's/.*"member_id":"\\([0-9]*\\)".*/\\1/')
ask alarm "{\\"action\\":\\"ACTIVATE\\",\\"memberID\\":\\"$id\\",\\"alarm\\":\\"CORRUPT\\"}"`

    await ssh(path, 'e-2', raiseAlarm)
    const result = await run(['check', path])
    expect(result.out + result.err).toContain('quorate machine replace e-2')

    await ok(['machine', 'replace', 'e-2', path])
    await kubectl(path, 'create', 'configmap', 'after')
    await ok(['check', path])
  })

  it('gives its members back to the control planes, also after an interruption', async () => {
    await killedAt(['up', stacked], started('etcd/initialise'))
    expect(await moveTo(stacked)).toEqual(['c-1', 'c-2', 'c-3'])
    for (const { name: host } of buildControlPlanes([])) {
      expect(await readEtcdState(host)).toMatch(/etcd\.yaml.*member.*^active/ms)
    }
    expect(await ssh(stacked, 'c-2', 'systemctl is-active quorate-etcd-checks || true')).toBe(
      'inactive\n',
    )

    await kubectl(stacked, 'get', 'configmap', 'kept')
  })

  it('returns to the control planes if the move is interrupted when the API servers use the separate members', async () => {
    await killedAt(['up', path], started('etcd/retire'))
    expect(await moveTo(stacked)).toEqual(['c-1', 'c-2', 'c-3'])
    await kubectl(stacked, 'get', 'configmap', 'kept')
  })

  it('is removed', () => down(name))
})
