import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, vi } from 'vitest'
import { stringify } from 'yaml'
import type { Setting, Trial } from './trial.js'

export const write = (trial: Trial, name: string, content: unknown): string => {
  writeFileSync(join(trial.cwd, name), stringify(content), { mode: 0o600 })
  return name
}

export const addFiles = (spec, component: string, files: object): void => {
  const present = spec.controlPlane?.files
  spec.controlPlane = {
    ...spec.controlPlane,
    files: { ...present, [component]: { ...present?.[component], ...files } },
  }
}

/** The different answers of the machines with a role. */
const answers = async (trial: Trial, role: string, script: string): Promise<string[]> => [
  ...new Set(
    await Promise.all(
      trial.machines(role).map(async (host) => (await trial.ssh(host, script)).trim()),
    ),
  ),
]

const soon = { timeout: 90_000, interval: 1000 }

const quotas = (trial: Trial) =>
  answers(
    trial,
    'etcd',
    "curl -s http://127.0.0.1:2381/metrics | sed -n 's/^etcd_server_quota_backend_bytes //p'",
  ).then((all) => all.map(Number))

const kubectl = 'kubectl --kubeconfig /etc/kubernetes/admin.conf'

const tokenStatus = (trial: Trial) =>
  answers(
    trial,
    'control-plane',
    `curl -sk -o /dev/null -w '%{http_code}' -H 'Authorization: Bearer token-of-a-file' $(${kubectl} config view -o 'jsonpath={.clusters[0].cluster.server}')/api`,
  )

const needsDisk = (trial: Trial) =>
  answers(
    trial,
    'etcd',
    'test -e /var/lib/etcd/.own-disk -o -e /proc/$(pidof etcd)/root/own-disk && echo yes || true',
  )

const hasVariable = (trial: Trial) =>
  answers(
    trial,
    'control-plane',
    'grep -c PATCHED=here /proc/$(pidof kube-controller-manager)/environ || true',
  )

/** Its policy replaces that of the hardened profile, so it does not share a cluster with that. */
export const auditPolicy: Setting = {
  name: 'an audit policy',
  addTo: (spec, trial) => {
    const rules = [{ level: 'Metadata', resources: [{ group: '', resources: ['configmaps'] }] }]
    addFiles(spec, 'apiServer', {
      'audit-policy-file': write(trial, 'audit.yaml', {
        apiVersion: 'audit.k8s.io/v1',
        kind: 'Policy',
        rules,
      }),
    })
  },
  expectOn: async (trial) => {
    const name = `audited-${Date.now()}`
    const script = `${kubectl} get configmap ${name} 2>/dev/null; grep -q ${name} /var/log/kubernetes/audit/audit.log && echo logged || true`
    await vi.waitFor(
      async () => expect(await answers(trial, 'control-plane', script)).toEqual(['logged']),
      soon,
    )
  },
  expectOff: async (trial) =>
    expect(
      await answers(
        trial,
        'control-plane',
        'grep -c audit /proc/$(pidof kube-apiserver)/cmdline; ls /etc/kubernetes/quorate*/ -R | grep audit || true',
      ),
    ).toEqual(['0']),
}

export const settings: Setting[] = [
  {
    name: 'etcd.extraArgs',
    addTo: (spec) => {
      spec.etcd = {
        ...spec.etcd,
        extraArgs: { 'quota-backend-bytes': 8 * 1024 ** 3, 'warning-apply-duration': '250ms' },
      }
    },
    expectOn: (trial) =>
      vi.waitFor(async () => expect(await quotas(trial)).toEqual([8 * 1024 ** 3]), soon),
    expectOff: (trial) =>
      vi.waitFor(async () => expect(await quotas(trial)).toEqual([4 * 1024 ** 3]), soon),
  },
  {
    name: 'etcd.ownDisk',
    // Lab machines have a mount there.
    addTo: (spec) => {
      spec.etcd = { ...spec.etcd, ownDisk: true }
    },
    expectOn: (trial) =>
      vi.waitFor(async () => expect(await needsDisk(trial)).toEqual(['yes']), soon),
    expectOff: (trial) =>
      vi.waitFor(async () => expect(await needsDisk(trial)).toEqual(['']), soon),
  },
  {
    name: 'controlPlane.files',
    addTo: (spec, trial) => {
      writeFileSync(join(trial.cwd, 'tokens.csv'), 'token-of-a-file,reader,1\n', { mode: 0o600 })
      addFiles(spec, 'apiServer', { 'token-auth-file': 'tokens.csv' })
    },
    expectOn: (trial) =>
      vi.waitFor(async () => expect(await tokenStatus(trial)).toEqual(['200']), soon),
    expectOff: async (trial) => {
      await vi.waitFor(async () => expect(await tokenStatus(trial)).toEqual(['401']), soon)
      expect(
        await answers(
          trial,
          'control-plane',
          'grep -rl token-of-a-file /etc/kubernetes /var/lib/quorate || true',
        ),
      ).toEqual([''])
    },
  },
  {
    name: 'controlPlane.patches',
    addTo: (spec, trial) => {
      const patch = {
        spec: {
          containers: [
            { name: 'kube-controller-manager', env: [{ name: 'PATCHED', value: 'here' }] },
          ],
        },
      }

      spec.controlPlane = {
        ...spec.controlPlane,
        patches: [write(trial, 'kube-controller-manager+strategic.yaml', patch)],
      }
    },
    expectOn: (trial) =>
      vi.waitFor(async () => expect(await hasVariable(trial)).toEqual(['1']), soon),
    expectOff: (trial) =>
      vi.waitFor(async () => expect(await hasVariable(trial)).toEqual(['0']), soon),
  },
]
