import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { discoverHost } from '../../src/discover/host.js'
import { runProcess } from '../../src/machine/process.js'
import { findHostFileText, findRunningProcess } from '../../src/model/discovery.js'
import { TestCa } from '../client/support/certificates.js'
import { kubeconfig } from '../doctor/live/surveys.js'
import { mayMount } from '../machine/may-mount.js'

/**
 * The real scripts, in namespaces that have only the processes of this test. Each program is a
 * shell under its name.
 */
describe.skipIf(!mayMount())('a host that was installed from binaries', () => {
  const dir = mkdtempSync(join(tmpdir(), 'q-survey-'))
  const at = (name: string) => join(dir, name)
  const listing = () => readdirSync(dir, { recursive: true }).sort()
  let child: ReturnType<typeof spawn>
  let found: Awaited<ReturnType<typeof discoverHost>>
  let key: string
  let before: unknown

  beforeAll(async () => {
    const leaf = await (await TestCa.make()).leaf('api', { dns: ['api.example'] })
    key = leaf.key

    const files = {
      'my files/kubelet.kubeconfig': kubeconfig('127.0.0.1:6443'),
      'both.pem': leaf.cert + leaf.key,
      'keys.yaml':
        'kind: EncryptionConfiguration\nresources:\n- providers:\n  - aescbc:\n      keys:\n      - name: a\n        secret: c2VjcmV0\n',
      'haproxy.d/1.cfg': 'global\n',
      'haproxy.d/notes.txt': 'not read\n',
      'keepalived.conf': `include more/*.conf\n# include ${at('haproxy.d/notes.txt')}\n`,
      'more/check.conf': `include ../keepalived.conf.none\nvrrp_script a {\n script "${at('check.sh')} 6443"\n}\nvrrp_script b {\n script ${at('missing.sh')}\n}\n`,
      'check.sh': '#!/bin/sh\n',
      'large.conf': 'x'.repeat(2 ** 20 + 1),
    }

    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(at(name)), { recursive: true })
      writeFileSync(at(name), text, { mode: 0o600 })
    }

    const programs = {
      kubelet: `--kubeconfig '${at('my files/kubelet.kubeconfig')}' --pod-manifest-path=${at('none')}`,
      'kube-apiserver': `--tls-cert-file=both.pem --encryption-provider-config=${at('keys.yaml')}`,
      'kube-controller-manager': '',
      haproxy: `-f ${at('haproxy.d')}`,
      keepalived: `--use-file=${at('keepalived.conf')}`,
      nginx: `-c ${at('large.conf')}`,
      etcd: '--name=flag',
    }

    for (const name of Object.keys(programs)) copyFileSync('/bin/sh', at(name))
    const starts = Object.entries(programs).map(([name, flags]) => `./${name} idle ${flags} <&3 &`)
    writeFileSync(at('idle'), 'echo started; read -r _\n')

    const script = `exec 3<&0; export ETCD_NAME=variable ETCD_DATA_DIR=/data OTHER=hidden\n${starts.join('\n')}\nwait`
    child = spawn(
      'unshare',
      ['--pid', '--fork', '--kill-child', '--net', '--mount-proc', 'sh', '-c', script],
      { cwd: dir },
    )

    for (let lines = ''; lines.split('started').length <= starts.length; ) {
      lines += await once(child.stdout, 'data')
    }

    const enter = [
      'nsenter',
      ...['net', 'mount'].map(
        (one) => `--${one}=/proc/${child.pid}/ns/${one === 'mount' ? 'mnt' : one}`,
      ),
    ]

    const sh = (text: string) =>
      runProcess([...enter, `--pid=/proc/${child.pid}/ns/pid_for_children`, 'sh'], { stdin: text })

    before = listing()
    found = await discoverHost({ name: 'h', address: '192.0.2.1', sh })
  }, 120_000)

  afterAll(async () => {
    child.stdin.end()
    await once(child, 'exit')
    rmSync(dir, { recursive: true })
  })

  it('shows its files through its processes, and keeps them as they are', () => {
    const own = found.host.files.flatMap(({ path }) =>
      path.startsWith(dir) ? path.slice(dir.length + 1) : [],
    )
    expect(own.sort()).toEqual([
      'check.sh',
      'haproxy.d/1.cfg',
      'keepalived.conf',
      'keys.yaml',
      'more/check.conf',
      'my files/kubelet.kubeconfig',
    ])
    expect(findRunningProcess(found.host, 'haproxy').configs).toEqual([at('haproxy.d/1.cfg')])
    expect(findRunningProcess(found.host, 'kube-controller-manager')).toBeDefined()
    expect(findRunningProcess(found.host, 'etcd').flags).toEqual({
      name: 'flag',
      'data-dir': '/data',
    })
    expect(found.host.live.scripts).toEqual({
      [at('check.sh')]: { mode: 0o600, owner: 'root' },
      [at('missing.sh')]: null,
    })
    expect(found.host.live.certificates).toContainEqual(
      expect.objectContaining({ path: at('both.pem'), names: ['api.example'] }),
    )
    expect(found.unexamined).toContainEqual({
      what: expect.stringContaining('large.conf'),
      reason: 'it is too large',
    })
    expect(listing()).toEqual(before)
  })

  it('shows no secret', () => {
    for (const secret of ['a-secret-token', 'c2VjcmV0', key.split('\n')[1], 'hidden']) {
      expect(JSON.stringify(found)).not.toContain(secret)
    }
    expect(findHostFileText(found.host, at('keys.yaml'))).toMatch(/secret: "REDACTED[0-9a-f]{16}"/)
  })
})
