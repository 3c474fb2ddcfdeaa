/**
 * Records the fixtures of a release on real machines. ../fixtures/releases/README.md says how to
 * run it. It runs as a copy in test/machines, so every import starts in the parent directory.
 */
import { execFileSync } from 'node:child_process'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { createTestImage } from '../image/support/images.js'
import { shapes } from '../support/kubeadm/hosts.js'
import { ownersCluster } from '../support/kubeadm/owner.js'
import { clusters, machine, started } from '../support/lab/clusters.js'
import { findHelm } from '../support/shop/helm.js'

const outputDir = resolve('.quorate/release')
mkdirSync(outputDir, { recursive: true })

const pack = (name: string, directory: string, ...args: string[]): void => {
  execFileSync('tar', [
    '--sort=name',
    '-I',
    'gzip -9',
    '-cf',
    join(outputDir, `${name}.tar.gz`),
    '-C',
    directory,
    ...args,
  ])
}

/**
 * What quorate keeps on a machine, and the files that it has records of. Binaries and images are
 * left out.
 */
const packMachine = async (
  name: string,
  sh: (script: string) => Promise<string>,
): Promise<void> => {
  const script = `set -e; cd /
{ find etc/quorate etc/kubernetes var/lib/quorate -path var/lib/quorate/install -prune -o ! -type d -print
  find var/lib/quorate/written -type f -printf '%P\\n' | while read -r path; do [ ! -e "$path" ] || echo "$path"; done
} | sort -u | tar -czf /tmp/recorded.tar.gz -T -
base64 /tmp/recorded.tar.gz`

  writeFileSync(join(outputDir, `${name}.tar.gz`), Buffer.from(await sh(script), 'base64'))
}

describe('lab', () => {
  const name = 'recorded'
  const lab = clusters(name)
  const withoutMachines = [
    '--exclude',
    `labs/${name}/machines`,
    '--exclude',
    `labs/${name}/relay.*`,
    '--exclude',
    `labs/${name}/registry.*`,
  ]

  const packState = (archive: string): void =>
    pack(archive, lab.state, ...withoutMachines, '--exclude', 'drills', '.')

  it('is built, edited, saved, drilled and interrupted', async () => {
    const metadata = { name: 'settings', namespace: 'default' }
    const objects = [
      { apiVersion: 'v1', kind: 'ConfigMap', metadata, data: { colour: 'blue' } },
      { apiVersion: 'v1', kind: 'Secret', metadata, stringData: { word: 'sesame' } },
    ]
    const manifest = lab.write('objects', objects.map((object) => stringify(object)).join('---\n'))

    mkdirSync(join(lab.cwd, 'chart/templates'), { recursive: true })
    lab.write('chart/Chart', stringify({ apiVersion: 'v2', name: 'app', version: '1.0.0' }))
    lab.write(
      'chart/templates/app',
      stringify({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'app' } }),
    )

    const spec = {
      security: { profile: 'hardened' },
      metrics: { enabled: true },
      endpoint: { address: '10.99.0.10', ipv6Address: 'fd00:10:99::10' },
      network: { ipv6: {}, encapsulation: 'vxlan', mtu: 1450 },
      fastFailover: true,
      rollout: { maxUnavailable: '50%' },
      etcd: { version: '3.6' },
      addons: { manifests: [manifest], charts: [{ name: 'app', path: 'chart' }] },
      // A drill evaluates no fault with a single etcd member.
      machines: [1, 2, 3].map((n) => ({
        ...machine(`cp-${n}`, 20 + n, ['control-plane', 'etcd', 'balancer', 'worker']),
        ipv6Address: `fd00:10:99::2${n}`,
      })),
    }

    const file = lab.file(name, spec)
    process.env.PATH = `${dirname(await findHelm())}:${process.env.PATH}`
    await lab.ok(['up', file, '--source', 'modules'])

    await lab.ok([
      'image',
      'load',
      '--file',
      file,
      '--name',
      'example.com/app:1',
      createTestImage(lab.cwd).archive,
    ])

    await lab.kubectl(file, 'patch', 'configmap', 'settings', '-p', '{"data":{"colour":"red"}}')
    await lab.ok(['backup', 'create', file, '--to', outputDir])

    const { exit, err } = await lab.run(['drill', file, '--only', 'etcd-leader-kill'])
    expect([0, 4], err).toContain(exit)

    pack('drill', lab.state, 'drills')
    packState('lab')
    await lab.ssh(file, 'cp-1', "echo '# by hand' >> /etc/haproxy/haproxy.cfg")
    await packMachine('lab-machine', (script) => lab.ssh(file, 'cp-1', script))

    lab.file(name, { ...spec, kubelet: { config: { maxPods: 99 } } })
    await lab.killedAt(['up', file, '--source', 'modules'], started(''))
    packState('lab-interrupted')
    await lab.down(name)
  })
})

describe('kubeadm', () => {
  shapes.single = shapes.single.filter(({ kind }) => kind !== 'spare')
  const { start, ok, cwd, sh } = ownersCluster('single', 'recorded-hosts')

  it('is observed, adopted and taken over', async () => {
    await start()
    await ok('adopt', '--observe', 'root@cp-1', '--name', 'shop')
    pack('observed', cwd, '.')
    await ok('adopt', 'root@cp-1', '--name', 'shop')
    pack('adopted', cwd, '.')
    await ok('apply', 'shop.yaml', '--source', 'modules')
    pack('taken-over', cwd, '.')
    await packMachine('taken-over-machine', (script) => sh('cp-1', script))
  })
})
