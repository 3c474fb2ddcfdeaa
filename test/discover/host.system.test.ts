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
import { kubeconfig } from '../doctor/live/support/discoveries.js'
import { mayMount } from '../machine/support/may-mount.js'

/**
 * Runs the real guest scripts in namespaces that contain only the processes of this test. Each
 * component is a copy of /bin/sh with the name of that component.
 */
describe.skipIf(!mayMount())('a host that was installed from binaries', () => {
  const dir = mkdtempSync(join(tmpdir(), 'q-discover-'))
  const toPath = (name: string) => join(dir, name)
  const listFiles = () => readdirSync(dir, { recursive: true }).sort()
  let child: ReturnType<typeof spawn>
  let discovery: Awaited<ReturnType<typeof discoverHost>>
  let key: string
  let filesBefore: unknown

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
      'keepalived.conf': `include more/*.conf\n# include ${toPath('haproxy.d/notes.txt')}\n`,
      'more/check.conf': `include ../keepalived.conf.none\nvrrp_script a {\n script "${toPath('check.sh')} 6443"\n}\nvrrp_script b {\n script ${toPath('missing.sh')}\n}\n`,
      'check.sh': '#!/bin/sh\n',
      'large.conf': 'x'.repeat(2 ** 20 + 1),
    }

    for (const [name, text] of Object.entries(files)) {
      mkdirSync(dirname(toPath(name)), { recursive: true })
      writeFileSync(toPath(name), text, { mode: 0o600 })
    }

    const flagsByBinary = {
      kubelet: `--kubeconfig '${toPath('my files/kubelet.kubeconfig')}' --pod-manifest-path=${toPath('none')}`,
      'kube-apiserver': `--tls-cert-file=both.pem --encryption-provider-config=${toPath('keys.yaml')}`,
      'kube-controller-manager': '',
      haproxy: `-f ${toPath('haproxy.d')}`,
      keepalived: `--use-file=${toPath('keepalived.conf')}`,
      nginx: `-c ${toPath('large.conf')}`,
      etcd: '--name=flag',
    }

    for (const name of Object.keys(flagsByBinary)) copyFileSync('/bin/sh', toPath(name))
    const startCommands = Object.entries(flagsByBinary).map(
      ([name, flags]) => `./${name} idle ${flags} <&3 &`,
    )
    writeFileSync(toPath('idle'), 'echo started; read -r _\n')

    const script = `exec 3<&0; export ETCD_NAME=variable ETCD_DATA_DIR=/data OTHER=hidden\n${startCommands.join('\n')}\nwait`
    child = spawn(
      'unshare',
      ['--pid', '--fork', '--kill-child', '--net', '--mount-proc', 'sh', '-c', script],
      { cwd: dir },
    )

    for (let lines = ''; lines.split('started').length <= startCommands.length; ) {
      lines += await once(child.stdout, 'data')
    }

    const nsenter = [
      'nsenter',
      ...['net', 'mount'].map(
        (namespace) =>
          `--${namespace}=/proc/${child.pid}/ns/${namespace === 'mount' ? 'mnt' : namespace}`,
      ),
    ]

    const sh = (text: string) =>
      runProcess([...nsenter, `--pid=/proc/${child.pid}/ns/pid_for_children`, 'sh'], {
        stdin: text,
      })

    filesBefore = listFiles()
    discovery = await discoverHost({ name: 'h', address: '192.0.2.1', sh })
  }, 120_000)

  afterAll(async () => {
    child.stdin.end()
    await once(child, 'exit')
    rmSync(dir, { recursive: true })
  })

  it('has its files found through its processes, and left unchanged', () => {
    const testFiles = discovery.host.files.flatMap(({ path }) =>
      path.startsWith(dir) ? path.slice(dir.length + 1) : [],
    )
    expect(testFiles.sort()).toEqual([
      'check.sh',
      'haproxy.d/1.cfg',
      'keepalived.conf',
      'keys.yaml',
      'more/check.conf',
      'my files/kubelet.kubeconfig',
    ])
    expect(findRunningProcess(discovery.host, 'haproxy').configs).toEqual([
      toPath('haproxy.d/1.cfg'),
    ])
    expect(findRunningProcess(discovery.host, 'kube-controller-manager')).toBeDefined()
    expect(findRunningProcess(discovery.host, 'etcd').flags).toEqual({
      name: 'flag',
      'data-dir': '/data',
    })
    expect(discovery.host.live.scripts).toEqual({
      [toPath('check.sh')]: { mode: 0o600, owner: 'root' },
      [toPath('missing.sh')]: null,
    })
    expect(discovery.host.live.certificates).toContainEqual(
      expect.objectContaining({ path: toPath('both.pem'), names: ['api.example'] }),
    )
    expect(discovery.unexamined).toContainEqual({
      what: expect.stringContaining('large.conf'),
      reason: 'it is too large',
    })
    expect(listFiles()).toEqual(filesBefore)
  })

  it('reveals no secret', () => {
    for (const secret of ['a-secret-token', 'c2VjcmV0', key.split('\n')[1], 'hidden']) {
      expect(JSON.stringify(discovery)).not.toContain(secret)
    }
    expect(findHostFileText(discovery.host, toPath('keys.yaml'))).toMatch(
      /secret: "REDACTED[0-9a-f]{16}"/,
    )
  })
})
