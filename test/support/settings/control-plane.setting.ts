import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, vi } from 'vitest'
import { stringify } from 'yaml'
import type { Setting, SettingsLab } from './settings-lab.js'

export const writeYamlFile = (lab: SettingsLab, name: string, content: unknown): string => {
  writeFileSync(join(lab.cwd, name), stringify(content), { mode: 0o600 })
  return name
}

export const addFiles = (spec, component: string, files: object): void => {
  const existingFiles = spec.controlPlane?.files
  spec.controlPlane = {
    ...spec.controlPlane,
    files: { ...existingFiles, [component]: { ...existingFiles?.[component], ...files } },
  }
}

/** Runs a script on all machines with a role, and returns the distinct outputs. */
const collectOutputs = async (
  lab: SettingsLab,
  role: string,
  script: string,
): Promise<string[]> => [
  ...new Set(
    await Promise.all(lab.machines(role).map(async (host) => (await lab.ssh(host, script)).trim())),
  ),
]

const waitOptions = { timeout: 90_000, interval: 1000 }

const readQuotas = (lab: SettingsLab) =>
  collectOutputs(
    lab,
    'etcd',
    "curl -s http://127.0.0.1:2381/metrics | sed -n 's/^etcd_server_quota_backend_bytes //p'",
  ).then((outputs) => outputs.map(Number))

const kubectl = 'kubectl --kubeconfig /etc/kubernetes/admin.conf'

const readTokenStatus = (lab: SettingsLab) =>
  collectOutputs(
    lab,
    'control-plane',
    `curl -sk -o /dev/null -w '%{http_code}' -H 'Authorization: Bearer token-of-a-file' $(${kubectl} config view -o 'jsonpath={.clusters[0].cluster.server}')/api`,
  )

const needsDisk = (lab: SettingsLab) =>
  collectOutputs(
    lab,
    'etcd',
    'test -e /var/lib/etcd/.own-disk -o -e /proc/$(pidof etcd)/root/own-disk && echo yes || true',
  )

const hasVariable = (lab: SettingsLab) =>
  collectOutputs(
    lab,
    'control-plane',
    'grep -c PATCHED=here /proc/$(pidof kube-controller-manager)/environ || true',
  )

/** Its policy replaces that of the hardened profile, so it does not share a cluster with that. */
export const auditPolicy: Setting = {
  name: 'an audit policy',
  addTo: (spec, lab) => {
    const rules = [{ level: 'Metadata', resources: [{ group: '', resources: ['configmaps'] }] }]
    addFiles(spec, 'apiServer', {
      'audit-policy-file': writeYamlFile(lab, 'audit.yaml', {
        apiVersion: 'audit.k8s.io/v1',
        kind: 'Policy',
        rules,
      }),
    })
  },
  expectOn: async (lab) => {
    const name = `audited-${Date.now()}`
    const script = `${kubectl} get configmap ${name} 2>/dev/null; grep -q ${name} /var/log/kubernetes/audit/audit.log && echo logged || true`
    await vi.waitFor(
      async () => expect(await collectOutputs(lab, 'control-plane', script)).toEqual(['logged']),
      waitOptions,
    )
  },
  expectOff: async (lab) =>
    expect(
      await collectOutputs(
        lab,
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
    expectOn: (lab) =>
      vi.waitFor(async () => expect(await readQuotas(lab)).toEqual([8 * 1024 ** 3]), waitOptions),
    expectOff: (lab) =>
      vi.waitFor(async () => expect(await readQuotas(lab)).toEqual([4 * 1024 ** 3]), waitOptions),
  },
  {
    name: 'etcd.ownDisk',
    // Lab machines have a mount there.
    addTo: (spec) => {
      spec.etcd = { ...spec.etcd, ownDisk: true }
    },
    expectOn: (lab) =>
      vi.waitFor(async () => expect(await needsDisk(lab)).toEqual(['yes']), waitOptions),
    expectOff: (lab) =>
      vi.waitFor(async () => expect(await needsDisk(lab)).toEqual(['']), waitOptions),
  },
  {
    name: 'controlPlane.files',
    addTo: (spec, lab) => {
      writeFileSync(join(lab.cwd, 'tokens.csv'), 'token-of-a-file,reader,1\n', { mode: 0o600 })
      addFiles(spec, 'apiServer', { 'token-auth-file': 'tokens.csv' })
    },
    expectOn: (lab) =>
      vi.waitFor(async () => expect(await readTokenStatus(lab)).toEqual(['200']), waitOptions),
    expectOff: async (lab) => {
      await vi.waitFor(async () => expect(await readTokenStatus(lab)).toEqual(['401']), waitOptions)
      expect(
        await collectOutputs(
          lab,
          'control-plane',
          'grep -rl token-of-a-file /etc/kubernetes /var/lib/quorate || true',
        ),
      ).toEqual([''])
    },
  },
  {
    name: 'controlPlane.patches',
    addTo: (spec, lab) => {
      const patch = {
        spec: {
          containers: [
            { name: 'kube-controller-manager', env: [{ name: 'PATCHED', value: 'here' }] },
          ],
        },
      }

      spec.controlPlane = {
        ...spec.controlPlane,
        patches: [writeYamlFile(lab, 'kube-controller-manager+strategic.yaml', patch)],
      }
    },
    expectOn: (lab) =>
      vi.waitFor(async () => expect(await hasVariable(lab)).toEqual(['1']), waitOptions),
    expectOff: (lab) =>
      vi.waitFor(async () => expect(await hasVariable(lab)).toEqual(['0']), waitOptions),
  },
]
