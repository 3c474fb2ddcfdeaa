import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { listInstalledBinaryPaths } from '../../../src/bundle/pins.js'
import { guestScript } from '../../../src/machine/guest-script.js'
import type { Machine } from '../../../src/machine/machine.js'
import { packageScript } from '../../../src/machine/package-script.js'
import {
  listLocalVolumes,
  renderClusterRemovalScript,
} from '../../../src/operate/reconcile/machines/remove-cluster.js'
import { kubeletSliceFile } from '../../../src/render/systemd.js'
import { mayMount } from '../../machine/support/may-mount.js'

const parameters = { programs: listInstalledBinaryPaths().join(' ') }

const install = guestScript('install/remember-host.sh', {
  ...parameters,
  settings: 'x',
  written: '',
  units: 'haproxy.service containerd.service',
})

const remove = renderClusterRemovalScript(['ours'])
const restore = packageScript('leave/restore-host.sh')

/**
 * Stubs for commands that would change this computer. Running services are files in /run/active.
 */
const commandStubs: Record<string, string> = {
  systemctl: `verb=$1; shift
case $verb in
  is-active) for unit; do :; done; [ -e "/run/active/$unit" ] ;;
  start) for unit; do [ ! -e "/etc/systemd/system/$unit" ] || touch "/run/active/$unit"; done ;;
  stop) for unit; do rm -f "/run/active/$unit"; done ;;
  is-enabled) exit 1 ;;
esac`,
  ctr: '[ "$*" != "namespaces ls -q" ] || cat /run/namespaces',
  dpkg: `case $1 in --verify) grep " $2$" /run/changed ;; --purge) shift; echo "$*" >> /run/purged ;; esac`,
  sysctl: '',
  nft: '',
  ip: '',
}

/** kubelet writes it, so that it can terminate pods before a reboot. */
const logindConfig = 'etc/systemd/logind.conf.d/99-kubelet.conf'
const unit = (text: string): string => `[Service]\nExecStart=/usr/local/bin/${text}\n`

/** Runs the scripts for real, with scratch directories mounted over those that they change. */
describe.runIf(mayMount())('a host that a cluster leaves', () => {
  let dir = ''
  const directories = ['etc', 'var/lib', 'var/backups', 'usr/local', 'opt', 'run']
  const scratchPath = (path: string): string => join(dir, path)

  const write = (path: string, text: string, mode = 0o644): void => {
    mkdirSync(dirname(scratchPath(path)), { recursive: true })
    writeFileSync(scratchPath(path), text)
    chmodSync(scratchPath(path), mode)
  }

  const read = (path: string): string | undefined =>
    existsSync(scratchPath(path)) ? readFileSync(scratchPath(path), 'utf8') : undefined

  const run = (script: string): number => {
    // This computer can have a containerd, too.
    const mounts = [
      ...directories.map((directory) => `mount --bind ${dir}/${directory} /${directory}`),
      'mount --bind /dev/null /usr/bin/containerd 2>&1',
    ].join('\n')
    writeFileSync(scratchPath('script'), script)

    const text = `exec 3<${dir}/script\n${mounts}\nexport PATH=/run/bin:$PATH\numask 027\nsh /dev/fd/3; exit $?`
    try {
      execFileSync(
        'unshare',
        [
          '--mount',
          '--net',
          '--pid',
          '--fork',
          '--mount-proc',
          '--propagation',
          'private',
          'sh',
          '-c',
          text,
        ],
        {
          stdio: 'pipe',
        },
      )

      return 0
    } catch (error) {
      return (error as { status: number | null }).status ?? 137
    }
  }

  /** The files of a node, as quorate writes them. */
  const joinCluster = (): void => {
    expect(run(install)).toBe(0)

    write('etc/quorate/cluster', 'authority ours\nname prod\n')
    write(
      'etc/hosts',
      `${read('etc/hosts')}# quorate begin prod\n10.0.0.1 cp-1\n# quorate end prod\n`,
      0o644,
    )

    write('usr/local/share/quorate/versions', 'kubectl v1\ncontainerd v2\n')
    for (const name of ['kubectl', 'containerd']) write(`usr/local/bin/${name}`, 'of the bundle')
    for (const name of ['containerd', 'kubelet']) {
      write(`etc/systemd/system/${name}.service`, `After=quorate-network.service\n${unit(name)}`)
    }
    write('etc/containerd/quorate.toml', '# Written by quorate')
    write('run/active/containerd.service', '')
    write('var/lib/containerd/content', 'images')
    write('etc/kubernetes/pki/ca.key', 'secret')
    if (!read(logindConfig)) write(logindConfig, 'of kubelet')

    write('var/lib/quorate/stamps/bundle', 'x')
  }

  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), 'quorate-leave-'))
    for (const directory of directories) mkdirSync(scratchPath(directory), { recursive: true })
    execFileSync('sh', ['-c', `cp -a /etc/alternatives /etc/ld.so.* ${dir}/etc/`])
    write('etc/hosts', '127.0.0.1 localhost\n')
    write('run/namespaces', 'k8s.io\n')
    write('run/changed', '')
    for (const [name, text] of Object.entries(commandStubs)) {
      write(`run/bin/${name}`, `#!/bin/sh\n${text}\n`, 0o755)
    }
  })

  afterEach(() => rmSync(dir, { recursive: true, force: true }))

  it('has no part of the cluster any more', () => {
    joinCluster()
    write('var/lib/quorate/stamps/etcd-member', 'x')
    for (const name of ['member', '.recovered']) write(`var/lib/etcd/${name}/wal/0.wal`, 'x')

    // A later cluster with the same name would delete the backups of this one.
    for (const name of ['backup-authorities', 'proven-backup', 'newest-backup']) {
      write(`var/lib/quorate/${name}`, 'x')
    }

    expect([run(remove), run(restore)]).toEqual([0, 0])

    for (const path of [
      'etc/systemd/logind.conf.d',
      'etc/kubernetes',
      'etc/quorate',
      'var/lib/quorate',
      'var/lib/etcd',
      'var/lib/containerd',
      'usr/local/bin/kubectl',
    ]) {
      expect(existsSync(scratchPath(path)), path).toBe(false)
    }

    expect(read('etc/hosts')).toBe('127.0.0.1 localhost\n')
  })

  it('keeps the data of local volumes, and the plan can list them', async () => {
    const sh = async (script: string) => {
      expect(run(`{ ${script}; } > /run/output`)).toBe(0)
      return { stdout: read('run/output') }
    }
    const host = { sh } as unknown as Machine
    expect(await listLocalVolumes(host)).toEqual([])

    joinCluster()
    write('etc/systemd/system/system-kubelet.slice', String(kubeletSliceFile.content))
    const volume = '/opt/local-path-provisioner/pvc-1_shop_db'
    write(`${volume}/table`, 'rows')
    expect(await listLocalVolumes(host)).toEqual([volume])

    expect([run(remove), run(restore)]).toEqual([0, 0])
    expect(read(`${volume}/table`)).toBe('rows')
    expect(read('etc/systemd/system/system-kubelet.slice')).toBeUndefined()
  })

  it("of an adopted cluster keeps the user's binaries and configuration, no key, and starts no previous keepalived", () => {
    const userFiles = [
      'usr/local/bin/runc',
      'etc/kubernetes/audit-policy.yaml',
      'etc/kubernetes/manifests/own.yaml',
    ]

    const clusterFiles = [
      'etc/kubernetes/pki/sa.key',
      'etc/kubernetes/super-admin.conf',
      'etc/kubernetes/manifests/etcd.yaml',
    ]

    for (const path of [...userFiles, ...clusterFiles]) write(path, 'of the owner')
    const asideDirectory = '/var/lib/quorate/set-aside/1'
    const parameters = {
      folder: asideDirectory,
      paths: '/etc/kubernetes',
      recorded: '',
      records: '/none',
      patches: '/none',
      stamp: '/var/lib/quorate/stamps/adopted',
    }

    expect(run(guestScript('steps/set-owners-files-aside.sh', parameters))).toBe(0)

    joinCluster()
    write('var/lib/quorate/before/active', 'keepalived.service\n')
    write('etc/systemd/system/keepalived.service', unit('keepalived'))
    write('etc/keepalived/keepalived.conf', '# Written by quorate\n')

    expect([run(remove), run(restore)]).toEqual([0, 0])

    for (const path of [
      ...userFiles,
      'var/lib/quorate/before-takeover/etc/kubernetes/manifests/etcd.yaml',
    ]) {
      expect(read(path), path).toBe('of the owner')
    }

    for (const path of [
      ...clusterFiles,
      'var/lib/quorate/before-takeover/etc/kubernetes/pki/sa.key',
      'run/active/keepalived.service',
    ]) {
      expect(read(path), path).toBeUndefined()
    }
  })

  it('keeps the data of volumes and directories that are mounted from the same disk, also with a space in the path', () => {
    joinCluster()
    const mounts = {
      'var/lib/db': '/var/lib/kubelet/plugins/my volume',
      'var/lib/layers': '/var/lib/containerd/of the owner',
      'etc/audit': '/etc/kubernetes/audit',
    }

    for (const source of Object.keys(mounts)) {
      write(`${source}/rows`, 'acknowledged')
      mkdirSync(scratchPath(`${source}/empty`))
    }

    const mountCommands = Object.entries(mounts).map(
      ([source, target]) => `mkdir -p '${target}' && mount --bind /${source} '${target}'\n`,
    )

    expect([run(mountCommands.join('') + remove), run(restore)]).toEqual([0, 0])
    for (const source of Object.keys(mounts)) {
      expect(readdirSync(scratchPath(source)), source).toEqual(['empty', 'rows'])
    }
    for (const path of ['var/lib/kubelet', 'var/lib/containerd/content', 'etc/kubernetes/pki']) {
      expect(existsSync(scratchPath(path)), path).toBe(false)
    }
  })

  it('deletes the data of the cluster on another disk, and keeps links to it', () => {
    write('opt/disk/kubernetes/other.conf', 'of the owner')
    write('opt/disk/kubelet/pods/1/token/mounted', '')
    mkdirSync(scratchPath('opt/disk/containerd'))
    symlinkSync('../opt/disk/kubernetes', scratchPath('etc/kubernetes'))
    for (const name of ['kubelet', 'containerd']) {
      symlinkSync(`../../opt/disk/${name}`, scratchPath(`var/lib/${name}`))
    }
    joinCluster()

    const mountPoint = '/opt/disk/kubelet/pods/1/token'
    expect(
      run(
        `mount -t tmpfs pod ${mountPoint}\n${remove}\ngrep ${mountPoint} /proc/mounts > /run/left`,
      ),
    ).toBe(1)
    expect([read('run/left'), run(restore)]).toEqual(['', 0])
    expect(readdirSync(scratchPath('opt/disk'), { recursive: true }).sort()).toEqual([
      'containerd',
      'kubelet',
      'kubernetes',
      'kubernetes/other.conf',
    ])
    for (const link of ['etc/kubernetes', 'var/lib/kubelet', 'var/lib/containerd']) {
      expect(existsSync(scratchPath(link)), link).toBe(true)
    }
  })

  it('keeps the keys of all clusters and backups, if it is the computer of their operator', () => {
    const operatorFiles = ['backup-key.txt', 'clusters/prod/pki/ca.key', 'labs/demo/lab.json'].map(
      (name) => `var/lib/quorate/${name}`,
    )
    for (const path of operatorFiles) write(path, 'x')
    joinCluster()

    expect([run(remove), run(restore)]).toEqual([0, 0])
    for (const path of operatorFiles) expect(read(path), path).toBe('x')
    expect(existsSync(scratchPath('var/lib/quorate/stamps'))).toBe(false)
  })

  it('keeps an etcd, containers and kubeconfigs of the user', () => {
    write('etc/kubernetes/other.conf', 'x')
    write(logindConfig, 'of another kubelet')
    joinCluster()
    write('etc/systemd/system/etcd.service', unit('etcd'))

    for (const path of [
      'run/active/etcd.service',
      'var/lib/etcd/default/member/wal',
      'var/lib/etcd/member/wal',
      'usr/local/bin/etcd',
    ]) {
      write(path, 'x')
    }

    write('run/namespaces', 'k8s.io\nmoby\n')

    expect([run(remove), run(restore)]).toEqual([0, 0])

    for (const path of [
      'run/active/etcd.service',
      'var/lib/etcd/default/member/wal',
      'var/lib/etcd/member/wal',
      'usr/local/bin/etcd',
    ]) {
      expect(read(path), path).toBe('x')
    }

    expect(read('var/lib/containerd/content')).toBe('images')
    expect([read('etc/kubernetes/other.conf'), read('etc/kubernetes/pki/ca.key')]).toEqual([
      'x',
      undefined,
    ])
    expect(read(logindConfig)).toBe('of another kubelet')
  })

  /** Runs the script, and kills it when it calls the command `name` with this argument. */
  const runUntil = (script: string, name: string, argument: string): void => {
    const text = read(`run/bin/${name}`) ?? `#!/bin/sh\nexec /usr/bin/${name} "$@"`
    write(
      `run/bin/${name}`,
      text.replace('#!/bin/sh', `#!/bin/sh\ncase "$*" in *"${argument}"*) kill -9 $PPID ;; esac`),
      0o755,
    )

    expect(run(script)).not.toBe(0)

    write(`run/bin/${name}`, text, 0o755)
  }

  it.each([
    ['routes are deleted', remove, 'ip', 'route'],
    ['the last unit is deleted', remove, 'systemctl', 'disable --quiet containerd'],
    ['everything is deleted', remove, 'touch', 'removed.new'],
    ['files are restored', restore, 'systemctl', 'daemon-reload'],
    ['the record is deleted', restore, 'rmdir', '/var/lib/quorate'],
  ])(
    'has its previous binaries and services, even if a run is killed when %s',
    (_, script, name, argument) => {
      write('usr/local/bin/kubectl', 'of the owner')
      write('etc/systemd/system/containerd.service', unit('containerd'))
      write('etc/containerd/config.toml', 'of the owner')
      write('run/active/containerd.service', '')
      write('var/lib/containerd/content', 'of the owner')

      expect(run(install)).toBe(0)

      write('etc/systemd/system/containerd.service.before-quorate', unit('containerd'))
      joinCluster()
      if (script === restore) expect(run(remove)).toBe(0)
      runUntil(script, name, argument)

      // As in src/operate/commands/leave.ts.
      if (existsSync(scratchPath('var/lib/quorate/before'))) {
        expect([run(remove), run(restore)]).toEqual([0, 0])
      }

      expect(read('usr/local/bin/kubectl')).toBe('of the owner')
      expect(read('etc/systemd/system/containerd.service')).toBe(unit('containerd'))
      expect([read('etc/containerd/config.toml'), read('etc/containerd/quorate.toml')]).toEqual([
        'of the owner',
        undefined,
      ])
      expect(existsSync(scratchPath('run/active/containerd.service'))).toBe(true)
      expect(existsSync(scratchPath('var/lib/containerd/content'))).toBe(true)
    },
  )

  it.each([
    [
      'restarts Docker containers that containerd 1 cannot take over, also after an interruption',
      '1.7.24',
      'stop web\nrestart web\n',
    ],
    ['does not stop Docker containers that containerd 2 can take over', 'v2.1.5', undefined],
  ])('%s', (_, version, calls) => {
    write(
      'usr/local/bin/containerd',
      `#!/bin/sh\necho containerd containerd.io ${version} 05044ec`,
      0o755,
    )

    joinCluster()
    write('run/namespaces', 'k8s.io\nmoby\n')

    const task = 'run/containerd/io.containerd.runtime.v2.task/moby/web'
    write(`${task}/bootstrap.json`, '{"version":3}')
    write(`${task}/shim-binary-path`, '/usr/local/bin/containerd-shim-runc-v2')

    const docker = `case $1 in ps|inspect) echo web ;; stop) rm -r /${task} ;; esac\ncase $1 in stop|restart) echo "$*" >> /run/docker ;; esac`
    write('run/bin/docker', `#!/bin/sh\n${docker}\n`, 0o755)
    runUntil(remove, 'systemctl', 'stop containerd.service')

    expect([run(remove), run(restore)]).toEqual([0, 0])
    expect(read('run/docker')).toBe(calls)
    // It contains the path of a deleted binary.
    expect(read(`${task}/shim-binary-path`)).toBe(undefined)
  })

  it.each([
    ['restores a service that quorate replaced', '# Written by quorate\n', true],
    ['does not start a service that the user has retired since', 'of the owner\n', false],
  ])('%s', (_, config, isRunning) => {
    write('etc/systemd/system/haproxy.service', unit('haproxy'))
    write('run/active/haproxy.service', '')
    joinCluster()
    write('etc/haproxy/haproxy.cfg', config)
    rmSync(scratchPath('run/active/haproxy.service'))

    expect([run(remove), run(restore)]).toEqual([0, 0])
    expect(existsSync(scratchPath('run/active/haproxy.service'))).toBe(isRunning)
  })

  it.each([
    ['stops forwarding packets, as before', '', '', '0'],
    [
      'forwards packets if a file that the user has written since says so',
      'net.ipv4.ip_forward = 1',
      '',
      '1',
    ],
    ['forwards packets if containers or virtual machines may need it', '', 'docker0', '1'],
  ])('%s', (_, file, bridge, forwards) => {
    joinCluster()
    write('var/lib/quorate/before/sysctl.conf', 'net.ipv4.ip_forward = 0\n')
    write('etc/sysctl.d/99-vpn.conf', file)
    write('run/bin/sysctl', '#!/bin/sh\nexec /usr/sbin/sysctl "$@"', 0o755)

    write(
      'run/bin/ip',
      `#!/bin/sh\n[ "$*" != "-o link show type bridge" ] || echo ${bridge}`,
      0o755,
    )

    const setting = '/proc/sys/net/ipv4/ip_forward'
    expect([
      run(remove),
      run(`echo 1 > ${setting}\n${restore}\ncat ${setting} > /run/forwards`),
    ]).toEqual([0, 0])
    expect(read('run/forwards')).toBe(`${forwards}\n`)
  })

  it('keeps the content of /etc/hosts if the disk is full, and its mode', () => {
    joinCluster()
    const originalHosts = read('etc/hosts')
    expect(run(remove)).toBe(0)

    write('run/bin/sed', '#!/bin/sh\nhead -c 9 /etc/hosts; exit 4', 0o755)
    expect(run(restore)).toBe(1)
    expect(read('etc/hosts')).toBe(originalHosts)

    rmSync(scratchPath('run/bin/sed'))
    expect(run(restore)).toBe(0)
    expect(read('etc/hosts')).toBe('127.0.0.1 localhost\n')
    expect(statSync(scratchPath('etc/hosts')).mode & 0o777).toBe(0o644)
  })

  describe('with Pacemaker', () => {
    const [config, key, cib] = [
      'etc/corosync/corosync.conf',
      'etc/corosync/authkey',
      'var/lib/pacemaker/cib/cib.xml',
    ]

    const quorateConfig = '# Written by quorate\n  cluster_name: quorate-prod\n'
    const activeUnits = ['corosync', 'pacemaker'].map((name) => `run/active/${name}.service`)

    const detectOtherUse = (): string | undefined => {
      expect(run(`(\n${guestScript('virtual-ip/pacemaker/other-use.sh')}) > /run/found`)).toBe(0)
      return read('run/found')?.trim()
    }

    beforeEach(() => {
      write(config, 'of Debian')
      write(
        'run/bin/dpkg-query',
        `#!/bin/sh\necho " /${config} ${createHash('md5').update('of Debian').digest('hex')}"`,
        0o755,
      )
    })

    it.each<[string, Record<string, string>, RegExp]>([
      ['free after an installation', {}, /^$/],
      [
        'idle with the defaults of Debian',
        { 'run/active/corosync.service': '', [cib]: '<resources/>' },
        /^idle$/,
      ],
      [
        'in use with another configuration, even if it is stopped',
        { [config]: 'cluster_name: db' },
        /^other-use .*corosync.conf/,
      ],
      [
        'in use with a resource on one node',
        { [cib]: '<primitive class="ocf" id="db"/>' },
        /^other-use .*has resources/,
      ],
      [
        'in use as a remote node',
        { 'run/active/pacemaker_remote.service': '' },
        /^other-use pacemaker_remote/,
      ],
      ['in use with a key on a new host', { [key]: 'x' }, /^other-use .*authkey/],
      [
        'part of the cluster, even with further resources',
        { [config]: quorateConfig, [cib]: '<primitive id="db"/>' },
        /^$/,
      ],
      [
        'part of the cluster after an edit',
        {
          [config]: 'cluster_name: quorate-prod',
          [`var/lib/quorate/written/${config}`]: quorateConfig,
        },
        /^$/,
      ],
      [
        'in use with another cluster name',
        { [config]: 'cluster_name: db', [`var/lib/quorate/written/${config}`]: quorateConfig },
        /^other-use/,
      ],
    ])('is %s', (_, files, output) => {
      for (const [path, text] of Object.entries(files)) write(path, text)
      expect(detectOtherUse()).toMatch(output)
    })

    it('loses key and CIB, and gets the idle cluster of Debian back', () => {
      write(cib, 'of one node')
      for (const path of activeUnits) write(path, '')
      for (const name of ['corosync', 'pacemaker']) {
        write(`etc/systemd/system/${name}.service`, unit(name))
      }
      joinCluster()

      expect(run(guestScript('virtual-ip/pacemaker/free.sh'))).toBe(0)
      expect(detectOtherUse()).toBe('')

      write(`${config}.before-quorate`, 'of Debian')
      for (const path of [config, key, cib, ...activeUnits]) write(path, quorateConfig)
      expect([run(remove), run(restore)]).toEqual([0, 0])
      expect([config, key, cib].map(read)).toEqual(['of Debian', undefined, 'of one node'])
      for (const path of activeUnits) expect(read(path), path).toBe('')
    })

    it('keeps the cluster of the user, also one that replaced ours', () => {
      joinCluster()
      write(`var/lib/quorate/written/${config}`, quorateConfig)
      for (const path of [config, key, cib, ...activeUnits]) write(path, 'of the owner')

      expect([run(remove), run(restore)]).toEqual([0, 0])
      for (const path of [config, key, cib, ...activeUnits]) {
        expect(read(path), path).toBe('of the owner')
      }
    })
  })

  it('keeps packages that the user uses', () => {
    joinCluster()
    const packages = ['haproxy', 'keepalived', 'nginx', 'nftables'].map(
      (name) => `${name}.service ${name}\n`,
    )
    write('var/lib/quorate/before/packages', `- socat\n${packages.join('')}`)
    write('run/active/nginx.service', '')
    write('run/changed', '??5?????? c /etc/haproxy/haproxy.cfg haproxy\n')

    expect([run(remove), run(restore)]).toEqual([0, 0])
    expect(read('run/purged')).toBe('keepalived\n')
  })
})
