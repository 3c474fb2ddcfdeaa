import { expect, vi } from 'vitest'
import type { Setting, SettingsLab } from './settings-lab.js'

const etcdctl =
  'etcdctl --cacert /etc/kubernetes/pki/etcd/ca.crt --cert /etc/kubernetes/pki/apiserver-etcd-client.crt --key /etc/kubernetes/pki/apiserver-etcd-client.key --endpoints https://10.99.0.21:2379'

const auditLog = '/var/log/kubernetes/audit/audit.log'

/**
 * The distinct prefixes of all stored Secrets: `k8s` if they are not encrypted, or the provider and
 * the name of the key.
 */
export const listSecretPrefixes = async ({ ssh }: SettingsLab): Promise<string[]> => {
  const { kvs } = JSON.parse(
    await ssh('cp-1', `${etcdctl} get /registry/secrets/ --prefix -w json`),
  )

  return [
    ...new Set<string>(
      kvs.map(({ value }) => /^k8s(:enc:secretbox:v1:[\w-]+)?/.exec(atob(value))?.[0]),
    ),
  ]
}

const hostPod = { containers: [{ name: 'main', image: 'example.com/agent:1' }], hostPID: true }

/** A Deployment without replicas has no pod that could show what it needs. */
const agent = {
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name: 'agent', namespace: 'monitoring' },
  spec: {
    replicas: 0,
    selector: { matchLabels: { app: 'agent' } },
    template: { metadata: { labels: { app: 'agent' } }, spec: hostPod },
  },
}

const tryHostPod = ({ run, file }: SettingsLab, namespace: string) =>
  run([
    'kubectl',
    '--file',
    file,
    '--',
    '-n',
    namespace,
    'run',
    'host',
    '--image=example.com/a:1',
    '--privileged',
    '--dry-run=server',
  ])

const readAnonymousStatus = ({ ssh }: SettingsLab, path: string) =>
  ssh(
    'cp-1',
    `curl -sk --noproxy '*' -o /dev/null -w '%{http_code}' https://10.99.0.21:6443${path}`,
  )

const readOldSecret = async ({ kubectl }: SettingsLab) =>
  atob(await kubectl('get', 'secret', 'from-before', '-o', 'jsonpath={.data.word}'))

export const hardened: Setting = {
  name: 'the hardened profile',
  prepare: async ({ kubectl, write }) => {
    await kubectl('create', 'secret', 'generic', 'from-before', '--from-literal=word=sesame')
    await kubectl('create', 'namespace', 'monitoring')
    await kubectl('apply', '-f', write('agent', JSON.stringify(agent)))
  },
  addTo: (spec) => {
    spec.security = { profile: 'hardened' }
  },
  expectOn: async (lab) => {
    const { kubectl, ssh, machines } = lab
    const [name, word] = [`later-${Date.now()}`, `unreadable-${Date.now()}`]
    await kubectl('create', 'secret', 'generic', name, `--from-literal=word=${word}`)
    expect(await listSecretPrefixes(lab)).toEqual([
      expect.stringContaining('k8s:enc:secretbox:v1:quorate-'),
    ])
    expect(await readOldSecret(lab)).toBe('sesame')

    const grepEtcdData = (text: string) =>
      ssh('cp-1', `grep -rlF ${text} /var/lib/etcd/member || true`)
    await vi.waitFor(async () => expect(await grepEtcdData(name)).not.toBe(''), { timeout: 60_000 })
    expect(await grepEtcdData(word)).toBe('')

    // Another setting replaces the policy with one for ConfigMaps.
    await kubectl('create', 'configmap', name)

    const grepAuditLogs = async () =>
      (
        await Promise.all(
          machines('control-plane').map((host) => ssh(host, `grep -F ${name} ${auditLog} || true`)),
        )
      ).join('')

    await vi.waitFor(async () => expect(await grepAuditLogs()).toContain('"verb":"create"'), {
      timeout: 60_000,
    })
    expect(await grepAuditLogs()).not.toContain(btoa(word))

    expect((await tryHostPod(lab, 'default')).err).toContain('violates PodSecurity "baseline')
    expect(await tryHostPod(lab, 'monitoring')).toMatchObject({ exit: 0 })
    expect([
      await readAnonymousStatus(lab, '/readyz'),
      await readAnonymousStatus(lab, '/version'),
    ]).toEqual(['200', '401'])

    const kubelet = JSON.parse(
      await kubectl('get', '--raw', '/api/v1/nodes/cp-1/proxy/configz'),
    ).kubeletconfig
    expect(kubelet).toMatchObject({ seccompDefault: true, podPidsLimit: 16_384 })
    for (const host of machines('control-plane')) {
      expect(
        await ssh(
          host,
          'stat -c %a /var/lib/kubelet/config.yaml /etc/kubernetes/encryption-keys.json',
        ),
      ).toBe('600\n600\n')
    }
  },
  switchOff: (spec) => {
    spec.security = { profile: 'none', encryptSecrets: false }
  },
  expectOff: async (lab) => {
    expect(await listSecretPrefixes(lab)).toEqual(['k8s'])
    expect(await readOldSecret(lab)).toBe('sesame')
    expect(await tryHostPod(lab, 'default')).toMatchObject({ exit: 0 })
    expect(await readAnonymousStatus(lab, '/version')).toBe('200')
    expect(
      await lab.kubectl('get', 'namespace', 'monitoring', 'kube-system', '-o', 'json'),
    ).not.toContain('pod-security')
    expect(
      await lab.ssh('cp-1', "find /etc/kubernetes -name 'encryption-keys*' -o -name 'hardened-*'"),
    ).toBe('')
  },
}

export const settings: Setting[] = [hardened]
