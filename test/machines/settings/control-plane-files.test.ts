import { join } from 'node:path'
import { expect, it } from 'vitest'
import { machine } from '../../support/lab/clusters.js'
import {
  addFiles,
  auditPolicy,
  settings,
  writeYamlFile,
} from '../../support/settings/control-plane.setting.js'
import { createSettingsLab } from '../../support/settings/settings-lab.js'

const name = 't-plane-files'

const machines = [
  machine('cp-1', 21, ['control-plane', 'etcd', 'balancer']),
  machine('cp-2', 22, ['control-plane', 'etcd', 'balancer']),
]

const lab = createSettingsLab(name, [], { machines, etcd: { allowEvenMembers: true } })
const { file, ssh, change } = lab
const waitOptions = { timeout: 180_000, interval: 1000 }

const encryption = (...names: string[]) => ({
  addTo: (spec) => {
    const keys = names.map((key) => ({
      name: key,
      secret: Buffer.alloc(32, key).toString('base64'),
    }))
    const resources = [{ resources: ['secrets'], providers: [{ aescbc: { keys } }] }]

    const config = {
      apiVersion: 'apiserver.config.k8s.io/v1',
      kind: 'EncryptionConfiguration',
      resources,
    }

    addFiles(spec, 'apiServer', {
      'encryption-provider-config': writeYamlFile(lab, 'keys.yaml', config),
    })
  },
})

const ownDisk = settings.find((setting) => setting.name === 'etcd.ownDisk')
const allSettings = [...settings, auditPolicy]

const getRefusal = async (desired): Promise<string> => {
  const { message } = await lab.apply(desired).then(
    () => ({ message: 'accepted' }),
    (error) => error,
  )

  return message
}

const readSecret = async () =>
  atob(await lab.kubectl('get', 'secret', 'kept', '-o', 'jsonpath={.data.value}'))

it('an unknown flag is refused with its position before the first machine exists', async () => {
  const unknownFlag = {
    addTo: (spec) => Object.assign(spec.etcd, { extraArgs: { 'quota-bytes': 1 } }),
  }
  expect(await getRefusal([unknownFlag])).toMatch(/(?=.*Q4520)(?=.*\.yaml:\d+:7)/s)
})

it('a patch that kubeadm cannot apply is refused too', async () => {
  const patches = [writeYamlFile(lab, 'etcd+json.yaml', [{ op: 'remove', path: '/spec/absent' }])]
  expect(
    await getRefusal([{ addTo: (spec) => Object.assign(spec, { controlPlane: { patches } }) }]),
  ).toContain('Q4527')
})

it('a new cluster with two members has its files, flags and patches', async () => {
  await lab.apply([...allSettings, encryption('one')])
  for (const setting of allSettings) await setting.expectOn(lab)
  await lab.kubectl('create', 'secret', 'generic', 'kept', '--from-literal=value=plain-text-value')

  expect(await ssh('cp-1', 'grep -rl plain-text-value /var/lib/etcd || true')).toBe('')
})

it('the key of stored Secrets cannot be removed or replaced', async () => {
  expect(await getRefusal(allSettings)).toContain('Q4522')
  expect(await getRefusal([...allSettings, encryption('two', 'one')])).toContain('Q4522')
})

it('a policy that the API server rejects is rolled back', async () => {
  const invalidPolicy = {
    addTo: () =>
      writeYamlFile(lab, 'audit.yaml', {
        apiVersion: 'audit.k8s.io/v1',
        kind: 'Policy',
        rules: [{ level: 'None', omitStages: ['Never'] }],
      }),
  }

  expect(await getRefusal([...allSettings, encryption('one'), invalidPolicy])).toContain('Q4352')

  await auditPolicy.expectOn(lab)
})

const mountAgain = 'mount --bind /var/lib/disk /var/lib/etcd'

it('a hidden or missing etcd disk stops a change', async () => {
  const desired = [...allSettings, encryption('one')]
  await ssh('cp-2', 'mount -t tmpfs empty /var/lib/etcd')
  expect(await getRefusal(desired)).toContain('Q4525')

  await ssh(
    'cp-2',
    'umount /var/lib/etcd && mkdir /var/lib/disk && mount --bind /var/lib/etcd /var/lib/disk && umount /var/lib/etcd',
  )

  expect(await getRefusal(desired)).toContain('Q4524')

  await ssh('cp-2', mountAgain)
})

it('settings are removed while a key is added', async () => {
  await lab.apply([encryption('one', 'two'), ownDisk])
  for (const setting of allSettings.filter((other) => other !== ownDisk)) {
    await setting.expectOff(lab)
  }
})

it('a member does not start with old data while its disk is missing', async () => {
  const stop = 'systemctl stop kubelet; kill -9 $(pidof etcd); while pidof etcd; do sleep 0.1; done'
  await ssh(
    'cp-2',
    `${stop}; umount /var/lib/etcd && cp -a /var/lib/disk/member /var/lib/etcd/ && systemctl start kubelet`,
  )

  await expect
    .poll(
      () => ssh('cp-2', 'journalctl -u kubelet -o cat | grep -m1 "own-disk is not a file" || true'),
      waitOptions,
    )
    .not.toBe('')
  expect(await ssh('cp-2', 'pidof etcd || true')).toBe('')

  await ssh('cp-2', mountAgain)
  await expect.poll(() => readSecret().catch(() => ''), waitOptions).toBe('plain-text-value')
})

it('a restore needs the keys of the backup', async () => {
  const backup = JSON.parse(
    (await change('backup', 'create', file, '--to', lab.cwd, '-o', 'json')).out,
  )
  const restore = ['restore', join(lab.cwd, backup.name), file, '--yes', name]
  encryption('three').addTo({})

  expect((await lab.run(restore)).err).toContain('Q4523')

  encryption('two', 'one').addTo({})
  await change(...restore)
  expect(await readSecret()).toBe('plain-text-value')
})
