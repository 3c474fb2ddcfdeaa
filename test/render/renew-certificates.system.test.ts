import { execFileSync, spawnSync } from 'node:child_process'
import {
  chmodSync,
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { guestFile } from '../../src/package.js'
import { generateCa } from '../../src/pki/issue.js'

let dir = ''

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'quorate-renew-'))
  for (const directory of ['bin', 'pki']) mkdirSync(join(dir, directory))
})

afterEach(() => rmSync(dir, { recursive: true, force: true }))

const fakeCommand = (name: string, text: string): void => {
  writeFileSync(join(dir, 'bin', name), `#!/bin/sh\n${text}\n`)
  chmodSync(join(dir, 'bin', name), 0o755)
}

const write = (path: string, text: string): void => writeFileSync(join(dir, path), text)

const read = (path: string): string =>
  existsSync(join(dir, path)) ? readFileSync(join(dir, path), 'utf8') : ''

describe('the renewal on a control plane', () => {
  const day = 86_400

  /** As kubeadm prints it. */
  const renderExpiryList = (certificates: Record<string, number>, missing = false): string =>
    JSON.stringify(
      {
        certificates: Object.entries(certificates).map(([name, residualTime]) => ({
          name,
          expirationDate: '2027-01-01T00:00:00Z',
          residualTime,
          externallyManaged: false,
          caName: 'ca',
          missing,
        })),
        certificateAuthorities: [
          { name: 'etcd-ca', residualTime: 1, externallyManaged: false, missing: false },
        ],
      },
      null,
      4,
    )

  const run = (): number | null => {
    const script = guestFile('services/renew-certificates.sh')
      .replaceAll('/etc/kubernetes/pki', `${dir}/pki`)
      .replaceAll('/etc/kubernetes', dir)
      .replace('/usr/local/libexec/quorate/reload-kubeconfigs', `${dir}/bin/reload`)

    const env = {
      PATH: `${dir}/bin:${process.env.PATH}`,
      RENEW_SECONDS: `${20 * day}`,
      LIFE_SECONDS: `${365 * day}`,
      CONFIG: 'kubeadm.yaml',
    }

    return spawnSync('sh', [], { input: script, env }).status
  }

  beforeEach(() => {
    fakeCommand(
      'kubeadm',
      `case $2 in check-expiration) cat ${dir}/list ;; renew) echo "$3" >> ${dir}/renewed; [ ! -e ${dir}/$3 ] || echo new > ${dir}/$3 ;; esac`,
    )
    fakeCommand('reload', `echo reloaded >> ${dir}/reloads`)
    fakeCommand('curl', `[ ! -e ${dir}/down ]`)
    write('pki/apiserver.crt', 'own\n')
  })

  it('renews what expires soon or was issued in the future, and always restarts components with an earlier kubeconfig', () => {
    write(
      'list',
      renderExpiryList({
        'admin.conf': 21 * day,
        apiserver: 19 * day,
        'etcd-peer': -day,
        'scheduler.conf': 400 * day,
      }),
    )

    expect([run(), read('renewed'), read('reloads')]).toEqual([
      0,
      'apiserver\netcd-peer\nscheduler.conf\n',
      'reloaded\n',
    ])

    write('list', renderExpiryList({ apiserver: 365 * day }))
    expect([run(), read('renewed').split('\n').length, read('reloads')]).toEqual([
      0,
      4,
      'reloaded\nreloaded\n',
    ])

    write('list', renderExpiryList({ 'super-admin.conf': 0 }, true))
    expect([run(), read('renewed').split('\n').length]).toEqual([0, 4])
  })

  it('renews and restarts nothing while the API is not ready, and fails so that it runs again', () => {
    write('list', renderExpiryList({ apiserver: day }))
    write('down', '')
    expect([run(), read('renewed'), read('reloads')]).toEqual([1, 'apiserver\n', ''])
  })

  it('leaves running containers the kubeconfig with which they started, so that the difference shows', () => {
    write('scheduler.conf', 'old')
    // Like a container, this link keeps the file and not its name. kubeadm writes into the existing
    // file.
    linkSync(join(dir, 'scheduler.conf'), join(dir, 'mounted'))
    write('list', renderExpiryList({ 'scheduler.conf': day }))
    expect([run(), read('scheduler.conf'), read('mounted')]).toEqual([0, 'new\n', 'old'])
  })

  it('keeps the certificates for pods that know only the previous CA', () => {
    write('list', renderExpiryList({ apiserver: 300 * day }))
    write(
      'pki/ca-cross-signed.pem',
      '-----BEGIN CERTIFICATE-----\nMIIcross\n-----END CERTIFICATE-----\n',
    )

    expect([run(), run()]).toEqual([0, 0])
    expect(read('pki/apiserver.crt')).toBe(`own\n${read('pki/ca-cross-signed.pem')}`)
  })
})

describe('the client certificate of a kubelet', () => {
  const current = 'kubelet-client-current.pem'
  const openssl = (...args: string[]): string =>
    execFileSync('openssl', args, { cwd: join(dir, 'pki'), encoding: 'utf8', stdio: 'pipe' })

  /** A certificate and its key in one file. With negative `days`, it has already expired. */
  const issue = (name: string, days: number): void => {
    const subject = [
      '-subj',
      '/O=system:nodes/CN=system:node:w-1',
      '-addext',
      'extendedKeyUsage=clientAuth',
    ]

    openssl(
      'req',
      '-x509',
      '-newkey',
      'ec',
      '-pkeyopt',
      'ec_paramgen_curve:P-256',
      '-nodes',
      '-keyout',
      'k',
      '-out',
      'c',
      ...subject,
    )

    openssl('x509', '-in', 'c', '-signkey', 'k', '-days', String(days), '-out', 'd')
    write(`pki/${name}`, read('pki/d') + read('pki/k'))
  }

  const select = (): string => {
    const script = guestFile('services/kubelet-certificate.sh').replaceAll(
      '/var/lib/kubelet/pki',
      `${dir}/pki`,
    )
    execFileSync('sh', [], {
      input: script.replace('/etc/kubernetes/pki/ca', `${dir}/ca`),
      stdio: 'pipe',
    })

    return execFileSync('readlink', [join(dir, 'pki', current)], { encoding: 'utf8' })
      .trim()
      .replace(`${dir}/pki/`, '')
  }

  const simulateRenewal = (days: number): void => {
    issue('kubelet-client-2027.pem', days)
    execFileSync('ln', ['-sfn', `${dir}/pki/kubelet-client-2027.pem`, join(dir, 'pki', current)])
  }

  it('is never an expired one if there is another', () => {
    issue('kubelet-client-issued.pem', 100)
    expect(select()).toBe('kubelet-client-issued.pem')

    simulateRenewal(100)
    expect(select()).toBe('kubelet-client-2027.pem')

    simulateRenewal(-1)
    expect(select()).toBe('kubelet-client-issued.pem')

    simulateRenewal(100)
    issue('kubelet-client-issued.pem', -1)
    expect(select()).toBe('kubelet-client-2027.pem')
  })

  it('is never one that a clock in the future has issued', async () => {
    issue('kubelet-client-issued.pem', 100)
    const { cert, key } = await generateCa('w-1', Date.now() + 86_400_000)
    simulateRenewal(100)
    write('pki/kubelet-client-2027.pem', cert + key)

    expect(select()).toBe('kubelet-client-issued.pem')
  })

  it('is renewed with the CA on a control plane after all have expired', () => {
    issue('kubelet-client-issued.pem', -1)
    simulateRenewal(-1)
    expect(select()).toBe('kubelet-client-2027.pem')

    openssl(
      'req',
      '-x509',
      '-newkey',
      'rsa:2048',
      '-nodes',
      '-subj',
      '/CN=kubernetes',
      '-keyout',
      '../ca.key',
      '-out',
      '../ca.crt',
    )

    expect(select()).toBe('kubelet-client-renewed.pem')

    const details = openssl(
      'x509',
      '-in',
      current,
      '-noout',
      '-subject',
      '-issuer',
      '-ext',
      'extendedKeyUsage',
    )

    expect(details).toMatch(
      /subject=O = system:nodes, CN = system:node:w-1\nissuer=CN = kubernetes\n[\s\S]*Client Authentication/,
    )

    openssl('verify', '-CAfile', '../ca.crt', current)
    openssl('pkey', '-in', current, '-noout')
  })
})
