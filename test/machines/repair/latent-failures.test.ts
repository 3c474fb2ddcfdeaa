import { generateX25519Identity, identityToRecipient } from 'age-encryption'
import { describe, expect, it } from 'vitest'
import { parse, stringify } from 'yaml'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { clusters } from '../../support/lab/clusters.js'
import { followHints, staleNode } from '../../support/lab/leftovers.js'

const name = 't-truth'
const { write, run, ok, kubectl, ssh } = clusters(name)
const text = renderInitialClusterFile({
  name,
  controlPlanes: 1,
  workers: 2,
  balancers: 2,
  zones: 1,
})
const file = write(name, text)

/** Rewrites the cluster file with further fields of `spec`. */
const writeWith = (fields: object): string => {
  const document = parse(text)
  return write(name, stringify({ ...document, spec: { ...document.spec, ...fields } }))
}

/** The evidence of the checks that do not pass, by id. */
const readFailures = async () => {
  const results = JSON.parse((await run(['check', file, '-o', 'json'])).out)
  return Object.fromEntries(
    results.filter(({ verdict }) => verdict !== 'True').map(({ id, evidence }) => [id, evidence]),
  )
}

const waitOptions = { timeout: 40_000, interval: 500 }
const manifests = '/etc/kubernetes/manifests'

describe('check', () => {
  it('passes for a new cluster', async () => {
    await ok(['up', file])
    expect(await readFailures()).toEqual({})
  })

  it('passes after the hints of a change that leftovers would have stopped halfway', async () => {
    const copy = `${manifests}/the old one`
    const pid = await ssh(file, 'cp-1', `cp ${manifests}/kube-scheduler.yaml '${copy}'; pidof etcd`)
    await kubectl(file, 'create', '-f', write('stale-node', JSON.stringify(staleNode)))
    await expect
      .poll(async () => (await kubectl(file, 'get', 'pods', '-A', '-o', 'wide')).out, waitOptions)
      .toMatch(/kube-proxy.*w-old/)
    expect((await ok(['up', file])).err).toMatch(/Q4436.*Q4456/s)

    const changedFile = writeWith({ controlPlane: { extraArgs: { scheduler: { v: '2' } } } })
    const { err } = await run(['up', changedFile])
    writeWith({})
    expect(err).toMatch(/Q4456.*w-old.*error Q4436.*the old one/s)

    await followHints(err, ok)
    await expect.poll(readFailures, waitOptions).toEqual({})
    expect(await ssh(file, 'cp-1', 'pidof etcd')).toBe(pid)
  })

  it('names a backup share that is not mounted, and passes after its hint', async () => {
    const recipients = [await identityToRecipient(await generateX25519Identity())]
    await ok(['up', writeWith({ backup: { folder: '/mnt/link', recipients } })])
    await ssh(
      file,
      'cp-1',
      'mkdir -p /mnt/the-nas/prod /srv/nas/prod; ln -s the-nas/prod /mnt/link',
    )

    const expectRepair = async (
      script: string,
      reason: string,
      manualWork = ':',
    ): Promise<void> => {
      await ssh(file, 'cp-1', `set -e; systemctl reset-failed; ${script}`)
      const { out, err } = await run(['check', file])
      expect(out + err).toContain(reason)
      expect(await ssh(file, 'cp-1', '! systemctl start quorate-backup && ls /mnt/link/')).toBe('')

      await ssh(file, 'cp-1', manualWork)
      await followHints(out + err, ok)
      expect(await readFailures()).toEqual({})
    }

    const unit = `'/etc/systemd/system/mnt-the\\x2dnas.mount'`
    const unitText = '[Mount]\nWhat=/srv/nas\nWhere=/mnt/the-nas\nOptions=bind'
    const unmount = 'umount /mnt/the-nas; systemctl daemon-reload'
    const reason = '/mnt/the-nas, which holds /mnt/link, is not mounted'

    await expectRepair('echo /srv/nas /mnt/the-nas none bind,nofail >> /etc/fstab', reason)
    await expectRepair(
      `sed -i /the-nas/d /etc/fstab; echo '${unitText}' > ${unit}; ${unmount}`,
      reason,
    )
    await expectRepair(
      `rm ${unit}; ${unmount}`,
      'but was at the last backup',
      'rm /var/lib/quorate/backup-mount',
    )

    await ssh(file, 'cp-1', 'rm /mnt/link/*')
    expect((await readFailures())['backup/recent']).toContain('is no longer in /mnt/link')
    await ok(['up', writeWith({ backup: false })])
  })

  it('names the binaries and images that somebody has removed, and passes after up has restored them', async () => {
    await ssh(
      file,
      'w-1',
      'ctr -n k8s.io images ls -q | grep kube-proxy | xargs ctr -n k8s.io images rm',
    )

    await ssh(file, 'w-2', 'rm /usr/local/bin/kubelet /opt/cni/bin/ptp')
    expect((await readFailures())['machines/startup']).toMatch(
      /w-1: the image of kube-proxy.*w-2: \S+kubelet is missing.*lacks ptp/,
    )

    await ok(['up', file])
    expect(await readFailures()).toEqual({})
  })

  it('passes after up has registered a deleted node again, with all that volumes need', async () => {
    await kubectl(file, 'delete', 'node', 'w-2')
    await kubectl(file, 'wait', '--for=delete', 'csinode/w-2', '--timeout=120s')
    await ok(['up', file])
    await kubectl(file, 'get', 'csinode', 'w-2')

    await expect
      .poll(async () => (await kubectl(file, 'get', 'node', 'w-2', '-o', 'yaml')).out)
      .toContain('controller-managed-attach-detach')
    await expect.poll(readFailures, waitOptions).toEqual({})
  })

  it('prevents the reboot of a machine whose data is on a disk that was mounted by hand', async () => {
    await ssh(file, 'w-1', 'mount --bind /opt/cni /opt/cni')
    const { out, err } = await run(['machine', 'reboot', 'w-1', file])
    expect(out + err).toContain('neither /etc/fstab nor a unit mounts at /opt/cni')
    await ssh(file, 'w-1', 'mountpoint /opt/cni && umount /opt/cni')
  })

  it('prevents the restart of an API server that would not start again', async () => {
    const certificate = '/etc/kubernetes/pki/login.crt'
    const restore = () => ssh(file, 'cp-1', `cp /etc/kubernetes/pki/ca.crt ${certificate}`)

    const withTtl = (ttl: string): string => {
      const apiServer = {
        'tls-sni-cert-key': `${certificate},/etc/kubernetes/pki/ca.key:login.example`,
        'event-ttl': ttl,
      }

      return write(
        name,
        text.replace(
          /^spec:\n/m,
          `$&  controlPlane: ${JSON.stringify({ extraArgs: { apiServer } })}\n`,
        ),
      )
    }

    await restore()
    await ok(['up', withTtl('1h')])

    const apiServerPid = await ssh(file, 'cp-1', `rm ${certificate}; pidof kube-apiserver`)
    expect((await readFailures())['machines/startup']).toContain('login.crt is missing')
    expect((await run(['up', withTtl('2h')])).err).toMatch(/Q4358.*login\.crt/s)

    await restore()
    const state = '/var/lib/kubelet/cpu_manager_state'
    await ssh(file, 'cp-1', `sed -i.before s/none/static/g ${state}`)
    expect((await run(['up', file])).err).toMatch(/Q4358.*cpu_manager_state/s)
    expect(await ssh(file, 'cp-1', `mv ${state}.before ${state}; pidof kube-apiserver`)).toBe(
      apiServerPid,
    )

    await ok(['up', file])
    expect(await ssh(file, 'cp-1', 'pgrep -a kube-apiserver')).toContain('--event-ttl=2h')
  })

  it('passes with a disk that has the option nofail, because the kubelet waits for it', async () => {
    const slow = '[Unit]\\nDefaultDependencies=no\\n[Service]\\nType=oneshot\\nExecStart=sleep 3\\n'
    const disk =
      '[Unit]\\nRequires=slow.service\\nAfter=slow.service\\n[Mount]\\nWhat=none\\nWhere=/var/lib/etcd\\nType=tmpfs\\nOptions=nofail\\n'
    const printStartTime = (unit: string): string =>
      `$(systemctl show -P ActiveEnterTimestampMonotonic ${unit})`

    // One transaction, as during a boot.
    const script = `set -e; printf '${slow}' > /run/systemd/system/slow.service
      printf '${disk}' > /run/systemd/system/var-lib-etcd.mount
      systemctl stop kubelet; umount /var/lib/etcd; systemctl daemon-reload; systemctl start var-lib-etcd.mount kubelet.service
      echo $((${printStartTime('kubelet.service')} - ${printStartTime('var-lib-etcd.mount')}))`

    expect(Number(await ssh(file, 'w-2', script))).toBeGreaterThan(0)
    await expect.poll(readFailures, waitOptions).toEqual({})
  })

  it('passes after legitimate changes by the user', async () => {
    await kubectl(file, 'create', 'quota', 'none', '-n', 'quorate-system', '--hard=pods=0')
    // Admission ignores a quota until its controller has written the status.
    await kubectl(
      file,
      'wait',
      'quota/none',
      '-n',
      'quorate-system',
      '--for=jsonpath={.status.hard.pods}=0',
      '--timeout=120s',
    )

    await kubectl(file, 'scale', 'deployment/coredns', '-n', 'kube-system', '--replicas=1')
    await kubectl(file, 'taint', 'node', 'w-2', 'dedicated=db:NoExecute')

    // CoreDNS prefers workers.
    const dnsNodesArgs = [
      'get',
      'pods',
      '-n',
      'kube-system',
      '-l',
      'k8s-app=kube-dns',
      '-o',
      'jsonpath={..nodeName}',
    ]

    await expect
      .poll(async () => (await kubectl(file, ...dnsNodesArgs)).out, waitOptions)
      .toBe('w-1')

    await kubectl(file, 'cordon', 'w-1')
    await kubectl(file, 'delete', 'pods', '--all', '-n', 'quorate-system')
    await expect.poll(readFailures, waitOptions).toEqual({})
    expect((await ok(['check', file])).out).toMatch(
      /note: a policy refuses the test pod of w-1: exceeded quota/,
    )
  })

  it('names what works only until the next restart', async () => {
    await kubectl(file, 'delete', 'configmap', 'kube-proxy', '-n', 'kube-system')
    await ssh(
      file,
      'w-1',
      'systemctl disable -q kubelet; echo "# edited" >> /var/lib/kubelet/config.yaml',
    )

    await ssh(file, 'lb-1', 'echo nonsense >> /etc/haproxy/haproxy.cfg')
    await ssh(file, 'lb-2', 'echo nonsense >> /etc/keepalived/keepalived.conf')
    await ssh(
      file,
      'cp-1',
      `cp ${manifests}/kube-scheduler.yaml ${manifests}/kube-scheduler.yaml.bak`,
    )

    const failures = await readFailures()
    expect(failures['cluster/objects']).toBe('ConfigMap kube-system/kube-proxy is missing')
    expect(failures['machines/startup']).toMatch(
      /lb-1: haproxy rejects.*lb-2: keepalived rejects.*w-1: kubelet.service is disabled/,
    )
    expect(failures['machines/current']).toMatch(
      /cp-1: \S+yaml.bak also declares kube-scheduler.*w-1: kubelet has not read/,
    )
  })

  it('names a kube-proxy of which only the rules are left', async () => {
    await kubectl(
      file,
      'delete',
      'pods',
      '-n',
      'kube-system',
      '-l',
      'k8s-app=kube-proxy',
      '--field-selector=spec.nodeName=cp-1',
    )

    await expect
      .poll(async () => (await readFailures())['nodes/services'], waitOptions)
      .toBe('cp-1: kube-proxy is not running')
  })
})
