import { randomUUID } from 'node:crypto'
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, vi } from 'vitest'
import { loadClusterFile } from '../../../src/config/load.js'
import { openLab } from '../../../src/lab/lab.js'
import { run } from '../../image/support/images.js'
import { login, privateRegistry, registryConfig } from '../../image/support/private-registry.js'
import type { Setting, SettingsLab } from './settings-lab.js'

const server = '10.99.0.11'
/** Only the machine of the proxy knows this name. */
const behindProxy = 'behind.test:5443'
const proxyPassword = 'through-the-wall'
let caFile = ''

const prepare = async (lab: SettingsLab) => {
  const registry = await privateRegistry(
    mkdtempSync(join(lab.cwd, 'registry-')),
    `IP:${server},DNS:behind.test`,
    ['web:1'],
  )

  caFile = registry.caFile
  const files = {
    ...registry.files,
    'registry.json': registryConfig(':5443', undefined, { debug: { addr: ':5444' } }),
    'tinyproxy.conf': `Port 3128\nBasicAuth puller ${proxyPassword}\nConnectPort 5443\nLogLevel Connect\nLogFile "/srv/proxy.log"\n`,
    registry: readFileSync('/usr/bin/docker-registry'),
    tinyproxy: readFileSync('/usr/bin/tinyproxy'),
  }

  const { fleet } = openLab((await loadClusterFile(lab.file)).cluster, lab.state)
  await fleet.machine('lb-1').write(
    Object.entries(files).map(([name, content]) => ({
      path: `/srv/${name}`,
      content,
      mode: 0o700,
    })),
  )

  await fleet.close()
  await lab.ssh(
    'lb-1',
    `set -e; tar -xf /srv/data.tar -C /srv; echo '${server} behind.test' >> /etc/hosts
systemd-run -q /srv/registry serve /srv/registry.json; systemd-run -q /srv/tinyproxy -d -c /srv/tinyproxy.conf
nft 'table inet owner { chain input { type filter hook input priority 0; tcp dport 5444 drop; }; }'`,
  )
}

/** Whether the kubelet of w-2, the machine that tests replace, can pull an image. */
const canPull = async ({ kubectl }: SettingsLab, image: string): Promise<boolean> => {
  const pod = `pull-${randomUUID()}`
  const overrides = JSON.stringify({ spec: { nodeName: 'w-2', terminationGracePeriodSeconds: 0 } })
  await kubectl(
    'run',
    pod,
    `--image=${image}`,
    '--image-pull-policy=Always',
    '--restart=Never',
    `--overrides=${overrides}`,
  )

  const status = () => kubectl('get', 'pod', pod, '-o', 'jsonpath={.status.containerStatuses[0]}')
  await vi.waitFor(
    async () => expect(await status()).toMatch(/"imageID":"[^"]|ErrImagePull|ImagePullBackOff/),
    {
      interval: 500,
      timeout: 120_000,
    },
  )

  const finalStatus = await status()
  await kubectl('delete', 'pod', pod, '--force')
  return /"imageID":"[^"]/.test(finalStatus)
}

const probePort = async ({ ssh }: SettingsLab, host: string) =>
  (
    await ssh(
      host,
      `curl -so /dev/null --connect-timeout 2 http://${server}:5444/ && echo open || echo closed`,
    )
  ).trim()

export const settings: Setting[] = [
  {
    name: 'a mirror and a proxy with credentials, and an extra port',
    prepare,
    addTo: (spec, lab) => {
      lab.env.REGISTRY_PASSWORD = login.password
      writeFileSync(join(lab.cwd, 'proxy-password'), `${proxyPassword}\n`, { mode: 0o600 })

      const credentials = {
        caFile,
        username: login.username,
        password: { env: 'REGISTRY_PASSWORD' },
      }
      spec.registries = {
        'images.test': { mirrors: [`https://${server}:5443`], fallback: false },
        [`${server}:5443`]: credentials,
        [behindProxy]: credentials,
      }

      spec.proxy = {
        url: `http://${server}:3128`,
        username: 'puller',
        password: { file: 'proxy-password' },
      }

      spec.firewall = { ports: [{ port: 5444, from: ['10.99.0.31'], roles: ['balancer'] }] }
    },
    expectOn: async (lab) => {
      expect(
        await Promise.all([
          canPull(lab, 'images.test/web:1'),
          canPull(lab, `${behindProxy}/web:1`),
        ]),
      ).toEqual([true, true])

      const requests = (await lab.ssh('lb-1', 'cat /srv/proxy.log')).match(
        /(?<=Request \(file descriptor \d+\): )\S+ \S+/g,
      )
      expect(new Set(requests)).toEqual(new Set([`CONNECT ${behindProxy}`]))
      expect(await Promise.all([probePort(lab, 'w-1'), probePort(lab, 'w-2')])).toEqual([
        'open',
        'closed',
      ])

      const header = Buffer.from(`${login.username}:${login.password}`).toString('base64')
      const search = `grep -rlsF -e ${header} -e ${proxyPassword} /etc /var/lib/quorate /var/log | sort | xargs stat -c '%a %n'`
      expect((await lab.ssh('w-2', search)).trim().split('\n')).toEqual(
        [
          'proxy/environment',
          ...[`${server}_5443_`, 'behind.test_5443_', 'images.test'].map(
            (host) => `registries/${host}/hosts.toml`,
          ),
        ].map((path) => `600 /etc/quorate/${path}`),
      )

      const records = [
        '--include=*.json',
        '--include=*.jsonl',
        '--include=*.log',
        '--exclude-dir=machines',
      ]

      await expect(
        run('grep', '-rlsF', ...records, '-e', header, '-e', proxyPassword, lab.state),
      ).rejects.toMatchObject({ stdout: '' })
    },
    expectOff: async (lab) => {
      expect(await canPull(lab, 'images.test/web:1')).toBe(false)
      const findLeftovers =
        'ls /etc/quorate; cat /proc/$(systemctl show -P MainPID containerd)/environ'
      expect(await lab.ssh('w-2', findLeftovers)).not.toMatch(/registries|proxy/i)
      expect(await probePort(lab, 'w-1')).toBe('closed')
    },
  },
]
