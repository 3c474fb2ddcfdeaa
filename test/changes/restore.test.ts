import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { generateX25519Identity, identityToRecipient } from 'age-encryption'
import { describe, expect, it } from 'vitest'
import { until } from '../../src/base/until.js'
import { problemCodes } from '../../src/model/problem-codes.js'
import { clusters, machine, whenNewCaSigns } from '../e2e/clusters.js'

const name = 't-restore'
const { cwd, file, killedAt, ok, run, ssh, kubectl, settled } = clusters(name, `${name}-proof`)
const folder = '/var/backups/cluster'
const secretKey = await generateX25519Identity()

const path = file(name, {
  backup: { folder, recipients: [await identityToRecipient(secretKey)] },
  machines: [machine('cp-1', 11, ['control-plane', 'etcd', 'balancer', 'worker'])],
})

const backups = join(cwd, 'backups')
const write = (label: string): Promise<unknown> => kubectl(path, 'create', 'configmap', label)

const written = async (): Promise<string[]> =>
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
    expect(await written()).toEqual(['written-1'])
    expect(
      await ssh(
        path,
        'cp-1',
        `mkdir -p ${folder} && systemctl start quorate-backup && ls ${folder} && rm ${folder}/*`,
      ),
    ).toMatch(/^(\S+\.age)\n\1\.scheduled\n$/)
  })

  it('gets new certificate authorities, while its pods continue', async () => {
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

    const old = join(cwd, 'old.conf')
    writeFileSync(old, (await ok(['kubeconfig', path])).out)

    const pods = async (): Promise<string> =>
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

    const before = await pods()
    const rotate = ['certs', 'rotate-ca', path, '--yes', name]
    await killedAt(rotate, whenNewCaSigns())

    const meanwhile = await ok(['backup', 'create', path, '--to', join(cwd, 'meanwhile')])
    expect(meanwhile.err).toContain(
      'was not completed, so the backup has the cluster file from before it',
    )

    await ok(rotate)
    const refused = await run([
      'kubectl',
      '--file',
      path,
      '--',
      '--kubeconfig',
      old,
      'get',
      'nodes',
    ])

    expect([refused.exit, refused.err]).toEqual([
      1,
      expect.stringMatching(/unknown authority|Unauthorized|provide credentials/),
    ])
    // CoreDNS was not restarted, and learns of a new Service.
    expect(await pods()).toBe(before)

    await kubectl(
      path,
      'create',
      'service',
      'externalname',
      'later',
      '--external-name',
      'probe.quorate-system.svc.cluster.local',
    )

    const dial = `curl -s "http://$(kubectl -n quorate-system get pods -o jsonpath='{.items[0].status.podIP}'):8080/dial?host=later.default.svc.cluster.local&port=80&protocol=http&request=hostname&tries=1"`
    // Its watch broke when the last API server restarted, and connects again with increasing
    // delays.
    const answer = () => ssh(path, 'cp-1', `export KUBECONFIG=/etc/kubernetes/admin.conf; ${dial}`)
    const known = async () => ((await answer()).includes('probe-') ? true : undefined)
    expect(await until({ everyMs: 1000, withinMs: 45_000 }, known, () => false)).toBe(true)

    await settled(path)
  })

  it('can be restored to a backup from before the new CAs, without the changes after it', async () => {
    await write('written-3')
    const [backup] = JSON.parse((await ok(['backup', 'list', backups, '-o', 'json'])).out) as {
      name: string
    }[]
    const saved = join(backups, backup?.name ?? '')
    const cut = join(backups, `cut-${backup?.name}`)

    writeFileSync(cut, readFileSync(saved).subarray(0, -100))
    expect((await run(['restore', cut, '--yes', name])).err).toContain(
      problemCodes['backup-damaged'],
    )

    // Clients compare resource versions, so the second restore must not begin with those of the
    // first.
    const versions: number[] = []
    for (const label of ['first', 'second']) {
      await ok(['restore', saved, '--yes', name])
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
    expect(await written()).toEqual(['written-1', 'written-2'])

    await settled(path)
    // A control plane makes the scheduled backups itself, in the same format.
    const scheduled = join(cwd, 'scheduled.tar.gz.age')
    const made = await ssh(
      path,
      'cp-1',
      `mkdir -p ${folder} && systemctl start quorate-backup && base64 ${folder}/*.age`,
    )

    writeFileSync(scheduled, Buffer.from(made, 'base64'))
    writeFileSync(join(cwd, 'key.txt'), secretKey)

    const { etcd } = JSON.parse(
      (await ok(['backup', 'verify', scheduled, '--key', join(cwd, 'key.txt'), '-o', 'json'])).out,
    )
    expect(etcd.objects).toBeGreaterThan(100)

    // A control plane renews its certificates itself. Here, they count as expiring soon.
    const endOf = 'openssl x509 -noout -enddate -in /etc/kubernetes/pki/apiserver.crt'
    const renewed = await ssh(
      path,
      'cp-1',
      `${endOf}; sleep 1; RENEW_SECONDS=34560000 LIFE_SECONDS=31536000 CONFIG=/etc/kubernetes/kubeadm.yaml /usr/local/libexec/quorate/renew-certificates >&2 && ${endOf}`,
    )

    expect(new Set(renewed.trim().split('\n')).size).toBe(2)

    await ok(['check', path])
    // The proof creates its own lab.
    await ok(['down', name])

    const proof = JSON.parse(
      (await ok(['backup', 'verify', '--restore', saved, '-o', 'json'])).out,
    ) as { checks: number }
    expect(proof.checks).toBeGreaterThan(20)
    expect(JSON.parse((await ok(['backup', 'list', backups, '-o', 'json'])).out)).toContainEqual(
      expect.objectContaining({ name: backup?.name, provenAt: expect.any(String) }),
    )
  })
})
