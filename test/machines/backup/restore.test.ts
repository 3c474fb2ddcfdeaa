import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { generateX25519Identity, identityToRecipient } from 'age-encryption'
import { describe, expect, it } from 'vitest'
import { until } from '../../../src/base/until.js'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { clusters, machine, whenNewCaSigns } from '../../support/lab/clusters.js'

const name = 't-restore'
const { cwd, file, killedAt, ok, run, ssh, kubectl, settled } = clusters(name, `${name}-proof`)
const backupDirectory = '/var/backups/cluster'
const secretKey = await generateX25519Identity()

const path = file(name, {
  backup: { folder: backupDirectory, recipients: [await identityToRecipient(secretKey)] },
  machines: [machine('cp-1', 11, ['control-plane', 'etcd', 'balancer', 'worker'])],
})

const backups = join(cwd, 'backups')
const write = (label: string): Promise<unknown> => kubectl(path, 'create', 'configmap', label)

const listWrittenConfigMaps = async (): Promise<string[]> =>
  (await kubectl(path, 'get', 'configmaps', '-o', 'name')).out
    .split('\n')
    .filter((line) => line.includes('written-'))
    .map((line) => line.replace('configmap/', ''))

/** All tests use the same cluster, and each needs the one before. */
describe('a cluster', () => {
  it('is restored from a raw snapshot', async () => {
    await ok(['up', path])
    await write('written-1')

    const snapshot = join(cwd, 'data.db')
    await ok(['etcd', 'snapshot', snapshot, path])
    await write('written-after')

    const { err } = await ok(['restore', snapshot, path, '--yes', name])
    expect(err).not.toContain('cannot tell whether')
    expect(await listWrittenConfigMaps()).toEqual(['written-1'])
    expect(
      await ssh(
        path,
        'cp-1',
        `mkdir -p ${backupDirectory} && systemctl start quorate-backup && ls ${backupDirectory} && rm ${backupDirectory}/*`,
      ),
    ).toMatch(/^(\S+\.age)\n\1\.scheduled\n$/)
  })

  it('gets new CAs while its pods keep running', async () => {
    await write('written-2')
    // The backup contains an alarm, which a later restore must not bring back.
    const etcd =
      'cd /etc/kubernetes/pki/etcd; curl -sf --cacert ca.crt --cert healthcheck-client.crt --key healthcheck-client.key https://127.0.0.1:2379/v3/maintenance'
    const [, memberID] =
      /"member_id":"(\d+)"/.exec(await ssh(path, 'cp-1', `${etcd}/status -d {}`)) ?? []

    expect(
      await ssh(
        path,
        'cp-1',
        `${etcd}/alarm -d '${JSON.stringify({ action: 'ACTIVATE', alarm: 'NOSPACE', memberID })}'`,
      ),
    ).toContain('NOSPACE')

    await ok(['backup', 'create', path, '--to', backups])
    await ok(['etcd', 'defrag', path])
    await ok(['up', path])

    const oldKubeconfig = join(cwd, 'old.conf')
    writeFileSync(oldKubeconfig, (await ok(['kubeconfig', path])).out)

    const readDnsContainers = async (): Promise<string> =>
      (
        await kubectl(
          path,
          'get',
          'pods',
          '-A',
          '-l',
          'k8s-app=kube-dns',
          '-o',
          'jsonpath={.items[*].status.containerStatuses}',
        )
      ).out

    const before = await readDnsContainers()
    const rotate = ['certs', 'rotate-ca', path, '--yes', name]
    await killedAt(rotate, whenNewCaSigns())

    const interimBackup = await ok(['backup', 'create', path, '--to', join(cwd, 'meanwhile')])
    expect(interimBackup.err).toContain(
      'was not completed, so the backup has the cluster file from before it',
    )

    await ok(rotate)
    const result = await run([
      'kubectl',
      '--file',
      path,
      '--',
      '--kubeconfig',
      oldKubeconfig,
      'get',
      'nodes',
    ])

    expect([result.exit, result.err]).toEqual([
      1,
      expect.stringMatching(/unknown authority|Unauthorized|provide credentials/),
    ])
    // CoreDNS was not restarted, and learns of a new Service.
    expect(await readDnsContainers()).toBe(before)

    await kubectl(
      path,
      'create',
      'service',
      'externalname',
      'later',
      '--external-name',
      'probe.quorate-system.svc.cluster.local',
    )

    const dial =
      'kubectl -n quorate-system exec daemonset/probe -- /agnhost connect --timeout=5s later.default.svc.cluster.local:80 && echo connected || true'
    // Its watch broke when the last API server restarted, and connects again with increasing
    // delays.
    const queryService = () =>
      ssh(path, 'cp-1', `export KUBECONFIG=/etc/kubernetes/admin.conf; ${dial}`)
    const isResolved = async () => ((await queryService()).includes('connected') ? true : undefined)
    expect(await until({ everyMs: 1000, withinMs: 45_000 }, isResolved, () => false)).toBe(true)

    await settled(path)
  })

  it('can be restored to a backup from before the new CAs, without the changes after it', async () => {
    await write('written-3')
    const [backup] = JSON.parse((await ok(['backup', 'list', backups, '-o', 'json'])).out) as {
      name: string
    }[]
    const backupPath = join(backups, backup?.name ?? '')
    const truncatedPath = join(backups, `cut-${backup?.name}`)

    writeFileSync(truncatedPath, readFileSync(backupPath).subarray(0, -100))
    expect((await run(['restore', truncatedPath, '--yes', name])).err).toContain(
      problemCodes['backup-damaged'],
    )

    // Clients compare resource versions, so the second restore must not begin with those of the
    // first.
    const versions: number[] = []
    for (const label of ['first', 'second']) {
      await ok(['restore', backupPath, '--yes', name])
      versions.push(
        Number(
          (
            await kubectl(
              path,
              'create',
              'configmap',
              label,
              '-o',
              'jsonpath={.metadata.resourceVersion}',
            )
          ).out,
        ),
      )
    }

    expect(versions[1]).toBeGreaterThan(versions[0] ?? Number.NaN)
    expect(await listWrittenConfigMaps()).toEqual(['written-1', 'written-2'])

    await settled(path)

    // A control plane creates the scheduled backups itself, in the same format.
    const scheduledPath = join(cwd, 'scheduled.tar.gz.age')
    const encodedBackup = await ssh(
      path,
      'cp-1',
      `mkdir -p ${backupDirectory} && systemctl start quorate-backup && base64 ${backupDirectory}/*.age`,
    )

    writeFileSync(scheduledPath, Buffer.from(encodedBackup, 'base64'))
    writeFileSync(join(cwd, 'key.txt'), secretKey)

    const { etcd } = JSON.parse(
      (await ok(['backup', 'verify', scheduledPath, '--key', join(cwd, 'key.txt'), '-o', 'json']))
        .out,
    )
    expect(etcd.objects).toBeGreaterThan(100)

    // A control plane renews its certificates itself. Here, they count as expiring soon.
    const printExpiry = 'openssl x509 -noout -enddate -in /etc/kubernetes/pki/apiserver.crt'
    const expiryDates = await ssh(
      path,
      'cp-1',
      `${printExpiry}; sleep 1; RENEW_SECONDS=34560000 LIFE_SECONDS=31536000 CONFIG=/etc/kubernetes/kubeadm.yaml /usr/local/libexec/quorate/renew-certificates >&2 && ${printExpiry}`,
    )

    expect(new Set(expiryDates.trim().split('\n')).size).toBe(2)

    await ok(['check', path])

    // The test restore creates its own lab.
    await ok(['down', name])

    const testRestore = JSON.parse(
      (await ok(['backup', 'verify', '--restore', backupPath, '-o', 'json'])).out,
    ) as { checks: number }
    expect(testRestore.checks).toBeGreaterThan(20)
    expect(JSON.parse((await ok(['backup', 'list', backups, '-o', 'json'])).out)).toContainEqual(
      expect.objectContaining({ name: backup?.name, provenAt: expect.any(String) }),
    )
  })
})
