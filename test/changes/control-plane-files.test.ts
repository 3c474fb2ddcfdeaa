import { join } from 'node:path'
import { expect, it } from 'vitest'
import { machine } from '../e2e/clusters.js'
import { addFiles, auditPolicy, settings, write } from './settings/control-plane.setting.js'
import { trialOf } from './settings/trial.js'

const name = 't-plane-files'

const machines = [
  machine('cp-1', 21, ['control-plane', 'etcd', 'balancer']),
  machine('cp-2', 22, ['control-plane', 'etcd', 'balancer']),
]

const trial = trialOf(name, [], { machines, etcd: { allowEvenMembers: true } })
const { file, ssh, change } = trial
const soon = { timeout: 180_000, interval: 1000 }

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

    addFiles(spec, 'apiServer', { 'encryption-provider-config': write(trial, 'keys.yaml', config) })
  },
})

const ownDisk = settings.find((setting) => setting.name === 'etcd.ownDisk')
const all = [...settings, auditPolicy]

const refusal = async (desired): Promise<string> => {
  const { message } = await trial.apply(desired).then(
    () => ({ message: 'accepted' }),
    (error) => error,
  )

  return message
}

const secretValue = async () =>
  atob(await trial.kubectl('get', 'secret', 'kept', '-o', 'jsonpath={.data.value}'))

it('an unknown flag is refused with its position before the first machine exists', async () => {
  const unknown = { addTo: (spec) => Object.assign(spec.etcd, { extraArgs: { 'quota-bytes': 1 } }) }
  expect(await refusal([unknown])).toMatch(/(?=.*Q4520)(?=.*\.yaml:\d+:7)/s)
})

it('a patch that kubeadm cannot apply is refused too', async () => {
  const patches = [write(trial, 'etcd+json.yaml', [{ op: 'remove', path: '/spec/absent' }])]
  expect(
    await refusal([{ addTo: (spec) => Object.assign(spec, { controlPlane: { patches } }) }]),
  ).toContain('Q4527')
})

it('a new cluster with two members has its files, flags and patches', async () => {
  await trial.apply([...all, encryption('one')])
  for (const setting of all) await setting.expectOn(trial)
  await trial.kubectl(
    'create',
    'secret',
    'generic',
    'kept',
    '--from-literal=value=plain-text-value',
  )

  expect(await ssh('cp-1', 'grep -rl plain-text-value /var/lib/etcd || true')).toBe('')
})

it('the key of stored Secrets cannot be removed or replaced', async () => {
  expect(await refusal(all)).toContain('Q4522')
  expect(await refusal([...all, encryption('two', 'one')])).toContain('Q4522')
})

it('a policy that the API server rejects is rolled back', async () => {
  const rejected = {
    addTo: () =>
      write(trial, 'audit.yaml', {
        apiVersion: 'audit.k8s.io/v1',
        kind: 'Policy',
        rules: [{ level: 'None', omitStages: ['Never'] }],
      }),
  }

  expect(await refusal([...all, encryption('one'), rejected])).toContain('Q4352')

  await auditPolicy.expectOn(trial)
})

const mountAgain = 'mount --bind /var/lib/disk /var/lib/etcd'

it('a hidden or missing disk of etcd stops a change', async () => {
  const desired = [...all, encryption('one')]
  await ssh('cp-2', 'mount -t tmpfs empty /var/lib/etcd')
  expect(await refusal(desired)).toContain('Q4525')

  await ssh(
    'cp-2',
    'umount /var/lib/etcd && mkdir /var/lib/disk && mount --bind /var/lib/etcd /var/lib/disk && umount /var/lib/etcd',
  )

  expect(await refusal(desired)).toContain('Q4524')

  await ssh('cp-2', mountAgain)
})

it('settings are removed while a key is added', async () => {
  await trial.apply([encryption('one', 'two'), ownDisk])
  for (const setting of all.filter((one) => one !== ownDisk)) await setting.expectOff(trial)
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
      soon,
    )
    .not.toBe('')
  expect(await ssh('cp-2', 'pidof etcd || true')).toBe('')

  await ssh('cp-2', mountAgain)
  await expect.poll(() => secretValue().catch(() => ''), soon).toBe('plain-text-value')
})

it('a restore needs the keys of the backup', async () => {
  const backup = JSON.parse(
    (await change('backup', 'create', file, '--to', trial.cwd, '-o', 'json')).out,
  )
  const restore = ['restore', join(trial.cwd, backup.name), file, '--yes', name]
  encryption('three').addTo({})

  expect((await trial.run(restore)).err).toContain('Q4523')

  encryption('two', 'one').addTo({})
  await change(...restore)
  expect(await secretValue()).toBe('plain-text-value')
})
