import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { loadCluster } from '../../../src/config/load.js'
import type { DrillReport } from '../../../src/drill/report/drill-report.js'
import { type Lab, openLab } from '../../../src/lab/lab.js'
import { buildNsenterPrefix } from '../../../src/lab/network.js'
import type { MachineSpec } from '../../../src/model/cluster.js'
import { labImage, labState } from '../../support/lab/lab-state.js'
import { type CommandExit, quorate, type RunOptions } from '../../support/lab/quorate.js'

/**
 * Tests existing hosts: bare Debian machines that quorate reaches like real ones, with addresses,
 * keys and known hosts from a file. Nothing of the bundle is installed on them. They are lab
 * machines only because the test needs some machines.
 */
const name = 't-hosts'
const { root: labRoot, clean } = labState(name)
const cwd = mkdtempSync(join(tmpdir(), 'quorate-hosts-'))
const state = join(cwd, 'state')
const file = join(cwd, 'cluster.yaml')

const clusterText = renderInitialClusterFile({
  name,
  controlPlanes: 3,
  workers: 0,
  balancers: 0,
  zones: 3,
  hardened: true,
}).replaceAll('[control-plane, etcd, balancer]', '[control-plane, etcd, worker, balancer]')

const { cluster } = loadCluster(clusterText, file)
if (!cluster) throw new Error('the file of this test does not load')

/** Two more hosts for a second cluster. */
const extraHosts: MachineSpec[] = [1, 2].map((n) => ({
  name: `g-${n}`,
  address: `10.99.0.${50 + n}`,
  roles: ['worker'],
}))

let lab: Lab

/**
 * A host in service: a firewall that drops what it does not know, a page for users, and files that
 * quorate has to replace.
 */
const inService = `set -e
nft -f - <<END
table inet filter {
  chain input {
    type filter hook input priority 0; policy drop;
    ct state established accept
    iif lo accept
    tcp dport { 22, 80 } accept
  }
  chain forward {
    type filter hook forward priority 0; policy drop;
  }
}
END
echo 'hello from the owner' >/var/www/html/index.html; systemctl start nginx
echo '# mine' >/usr/local/bin/kubectl; mkdir -p /etc/containerd
# As the package kubeadm, whose kubelet must not start.
units=/usr/lib/systemd/system/kubelet.service.d; mkdir -p $units
printf '[Service]\\nExecStart=\\nExecStart=/usr/bin/kubelet\\n' >$units/10-kubeadm.conf
cat >/etc/containerd/config.toml <<END
version = 2
disabled_plugins = ["io.containerd.grpc.v1.cri"]
[plugins."io.containerd.grpc.v1.cri".registry.mirrors."docker.io"]
  endpoint = ["https://mirror.example"]
END`

const listener = `systemd-run --quiet --unit=t-listener perl -MIO::Socket::INET -e '
  my $socket = IO::Socket::INET->new(LocalPort => 10250, Listen => 1) or die; sleep 1 while 1'
until ss -Hltn sport = :10250 | grep -q LISTEN; do sleep 0.1; done`

const administrator = `useradd --create-home --password '*' admin
cp -r /root/.ssh /home/admin/ && chown -R admin /home/admin/.ssh`

/** What must be the same after the cluster has left. */
const hostStateScript = `find /etc /usr/local /opt /var/www -xdev -type f -exec sha256sum {} + | sort -k2
nft list ruleset; ip -4 route; sysctl net.ipv4.tcp_retries2; curl -s http://127.0.0.1/`

let before = ''

const login = () => ({
  user: 'root',
  identityFile: lab.paths.identity,
  knownHostsFile: lab.paths.knownHosts,
})

const run = (args: readonly string[], onEvent?: RunOptions['onEvent']): Promise<CommandExit> =>
  quorate(args, {
    state,
    cwd,
    prefix: buildNsenterPrefix(lab.paths),
    limitMs: 400_000,
    ...(onEvent ? { onEvent } : {}),
  }).ended

/** Fails with the output of the command. */
const ok = async (args: readonly string[]): Promise<CommandExit> => {
  const result = await run(args)
  expect(result.exit, `${args.join(' ')}\n${result.out}${result.err}`).toBe(0)
  return result
}

beforeAll(async () => {
  const image = await labImage()
  const empty = join(cwd, 'empty')
  mkdirSync(empty)

  const labCluster = { ...cluster, machines: [...cluster.machines, ...extraHosts] }
  lab = openLab(labCluster, labRoot)
  await lab.prepare()

  await Promise.all(
    labCluster.machines.map((machine) =>
      lab.boot(machine.name, { ...image, layer: empty, containerd: empty, digest: 'nothing' }),
    ),
  )

  await lab.fleet.machine('g-1').sh(inService)
  before = (await lab.fleet.machine('g-1').sh(hostStateScript)).stdout
  writeFileSync(
    file,
    clusterText.replace(
      '  machines:\n',
      `  addons: { networkPolicies: false }\n  ssh: ${JSON.stringify(login())}\n  machines:\n`,
    ),
  )
})

afterAll(async () => {
  await lab?.fleet.close()
  await clean()
  rmSync(cwd, { recursive: true, force: true })
})

describe('hosts over SSH', () => {
  it('rejects a host whose key is not in known_hosts, and changes nothing', async () => {
    const unknownKeyFile = join(cwd, 'strange.yaml')
    writeFileSync(join(cwd, 'nobody'), '')
    writeFileSync(
      unknownKeyFile,
      clusterText.replace(
        '  machines:\n',
        `  ssh: { user: root, identityFile: ${lab.paths.identity}, knownHostsFile: nobody }\n  machines:\n`,
      ),
    )

    const result = await run(['apply', unknownKeyFile])
    expect(result.exit).not.toBe(0)
    expect(result.err).toContain('Q3007')
    expect(
      (
        await lab.fleet
          .machine('cp-1')
          .sh('ls /usr/local/bin /etc/kubernetes 2>&1', { allowFailure: true })
      ).stdout,
    ).not.toContain('kubelet')
  })

  it.each([
    ['a port is in use', 'Q4210', 'root', listener],
    ['the user cannot use sudo', 'Q3009', 'admin', administrator],
  ])('changes nothing if %s', async (_, code, user, prepare) => {
    const host = lab.fleet.machine('g-2')
    await host.sh(prepare)

    const unready = join(cwd, 'unready.yaml')
    const spec = {
      endpoint: { address: '10.99.0.41' },
      ssh: { ...login(), user },
      addons: { networkPolicies: false },
      machines: [
        {
          name: 'g-2',
          address: host.address,
          roles: ['control-plane', 'etcd', 'worker', 'balancer'],
        },
      ],
    }

    writeFileSync(
      unready,
      stringify({
        apiVersion: 'quorate.dev/v1alpha1',
        kind: 'Cluster',
        metadata: { name: 't-unready' },
        spec,
      }),
    )

    // Without the page of g-1, the last command fails.
    const readHostState = async (): Promise<string> =>
      (await host.sh(hostStateScript, { allowFailure: true })).stdout

    const stateBefore = await readHostState()
    const refused = await run(['apply', unready])
    expect(refused.exit).not.toBe(0)
    expect(refused.err).toContain(`error ${code}: g-2`)
    expect(await readHostState()).toBe(stateBefore)

    await host.sh('systemctl stop t-listener 2>/dev/null; userdel -r admin 2>/dev/null; true')
  })

  it('plans the installation of bare hosts', async () => {
    const { steps } = JSON.parse((await run(['plan', file, '-o', 'json'])).out) as {
      steps: { id: string; state: string }[]
    }
    expect(steps.filter((step) => step.id.startsWith('lab/'))).toEqual([])
    expect(steps.find((step) => step.id === 'machines/install/cp-1')?.state).toBe('todo')
  })

  it('installs the bundle and creates the cluster, and has nothing to do the second time', async () => {
    await ok(['apply', file])
    expect(JSON.parse((await run(['apply', file, '-o', 'json'])).out)).toMatchObject({
      alreadyUp: true,
      changes: [],
    })

    await ok(['check', file])
    // The kubelet deletes other images when the disk is nearly full.
    const images = await lab.fleet
      .machine('cp-1')
      .sh('ctr --namespace k8s.io images ls | grep "^registry.k8s.io/"')

    expect(
      images.stdout
        .split('\n')
        .filter((line) => line && !line.includes('io.cri-containerd.pinned=pinned')),
    ).toEqual([])
  })

  const secondCwd = mkdtempSync(join(cwd, 'desk-'))
  /** The second computer has no Kubernetes components, and needs none. */
  const cache = join(cwd, 'cache-2')

  const runOnSecondComputer = (
    args: readonly string[],
    onEvent?: RunOptions['onEvent'],
  ): Promise<CommandExit> =>
    quorate(args, {
      ...{
        state: join(cwd, 'state-2'),
        cwd: secondCwd,
        prefix: buildNsenterPrefix(lab.paths),
        limitMs: 400_000,
      },
      env: { QUORATE_CACHE: cache },
      ...(onEvent ? { onEvent } : {}),
    }).ended

  const buildAdoptArgs = (): string[] => {
    // Usually ssh_config contains the host keys and the login key.
    const access = ['--identity', lab.paths.identity, '--known-hosts', lab.paths.knownHosts]
    return ['adopt', `root@${cluster.machines[0]?.address}`, ...access, '-o', 'json']
  }

  let adoptedFile = ''

  it('cannot be changed from another computer until its operator has adopted it', async () => {
    const before = (await lab.fleet.machine('cp-1').sh('cat /etc/kubernetes/pki/*.crt | sha256sum'))
      .stdout
    const refused = await runOnSecondComputer(['apply', file])
    expect([refused.exit, refused.err]).toEqual([1, expect.stringContaining('quorate adopt root@')])
    expect(
      (await lab.fleet.machine('cp-1').sh('cat /etc/kubernetes/pki/*.crt | sha256sum')).stdout,
    ).toBe(before)

    const adopted = await runOnSecondComputer(buildAdoptArgs())
    expect(adopted.exit, adopted.err).toBe(0)

    adoptedFile = (JSON.parse(adopted.out) as { file: string }).file
    expect((await runOnSecondComputer(['check', adoptedFile])).exit).toBe(0)
    expect(
      JSON.parse((await runOnSecondComputer(['apply', adoptedFile, '-o', 'json'])).out),
    ).toMatchObject({
      alreadyUp: true,
      changes: [],
    })
    expect(existsSync(cache)).toBe(false)
    expect(JSON.parse((await ok(['apply', file, '-o', 'json'])).out)).toMatchObject({
      alreadyUp: true,
      changes: [],
    })
  })

  it('cannot be changed with previous keys while another operator replaces them', async () => {
    await runOnSecondComputer(
      ['certs', 'rotate-ca', adoptedFile, '--only', 'front-proxy', '--yes', name, '-o', 'events'],
      ({ type }, { pid }) => {
        if (type === 'steps.planned') process.kill(pid, 'SIGINT')
      },
    )

    const refused = await run(['apply', file])
    expect([refused.exit, refused.err]).toEqual([1, expect.stringContaining('Q4050')])

    await ok(buildAdoptArgs())
    await run(['apply', file, '-o', 'events'], ({ type }, { pid }) => {
      if (type === 'steps.planned') process.kill(pid, 'SIGKILL')
    })

    // The lock of the killed command on the hosts does not prevent the next one on this computer.
    await ok(['apply', file])
  })

  it('injects nothing on hosts without the typed name of the cluster', async () => {
    const refused = await run(['drill', file, '--only', 'etcd-follower-kill'])
    expect([refused.exit, refused.err]).toEqual([2, expect.stringContaining('Q6301')])
  })

  it('drills hosts after a confirmation, and excludes faults that need access from outside', async () => {
    const args = [
      'drill',
      file,
      '--only',
      'etcd-follower-kill,holder-power',
      '--yes',
      name,
      '--out',
      join(cwd, 'drill'),
      '-o',
      'json',
    ]

    const result = await run(args)
    expect([0, 4], result.err).toContain(result.exit)

    const { faults } = JSON.parse(result.out) as DrillReport
    expect(faults.map((fault) => fault.id)).toEqual([
      'no-fault',
      'etcd-follower-kill',
      'probe-path-cut',
    ])
    expect(readFileSync(join(cwd, 'drill', 'run.json'), 'utf8')).toContain(
      'it needs --power-off and --power-on',
    )

    const [faultReport] = faults.filter((fault) => fault.id === 'etcd-follower-kill')
    const reasons = JSON.stringify(faultReport?.reasons)
    expect(
      [faultReport?.effectProof.proven, faultReport?.undoProof.proven, faultReport?.safety.verdict],
      reasons,
    ).toEqual([true, true, 'valid'])
    expect(
      (await lab.fleet.machine('cp-1').sh('ls /run/quorate/operator', { allowFailure: true })).exit,
    ).not.toBe(0)
  })

  it('run the control plane of a second cluster, with an existing etcd', async () => {
    const { machine } = lab.fleet
    for (const [localName, remotePath] of Object.entries({
      'ca.crt': 'etcd/ca.crt',
      'etcd.crt': 'apiserver-etcd-client.crt',
      'etcd.key': 'apiserver-etcd-client.key',
    })) {
      writeFileSync(
        join(cwd, localName),
        (await machine('cp-1').sh(`cat /etc/kubernetes/pki/${remotePath}`)).stdout,
        { mode: 0o600 },
      )
    }

    const guest = join(cwd, 'guest.yaml')
    const spec = {
      endpoint: { address: '10.99.0.40' },
      controlPlane: {
        hosted: { cluster: 'cluster.yaml', service: { type: 'NodePort', port: 30443 } },
      },
      etcd: {
        external: {
          endpoints: cluster.machines.map((host) => `https://${host.address}:2379`),
          ...{ caFile: 'ca.crt', certFile: 'etcd.crt', keyFile: 'etcd.key', prefix: '/guest' },
        },
      },
      network: { podSubnet: '10.245.0.0/16', serviceSubnet: '10.97.0.0/16' },
      addons: { networkPolicies: 'reject' },
      ssh: login(),
      machines: extraHosts,
    }

    writeFileSync(
      guest,
      stringify({
        apiVersion: 'quorate.dev/v1alpha1',
        kind: 'Cluster',
        metadata: { name: 't-hosted' },
        spec,
      }),
    )

    await ok(['apply', guest])
    expect(JSON.parse((await run(['apply', guest, '-o', 'json'])).out)).toMatchObject({
      alreadyUp: true,
      changes: [],
    })

    await ok(['check', guest])
    const keys = await machine('cp-1').sh(
      `etcdctl --endpoints=https://127.0.0.1:2379 --cacert=/etc/kubernetes/pki/etcd/ca.crt --cert=/etc/kubernetes/pki/apiserver-etcd-client.crt --key=/etc/kubernetes/pki/apiserver-etcd-client.key get /guest/minions --prefix --keys-only`,
    )

    expect(keys.stdout.split('\n').filter(Boolean)).toEqual([
      '/guest/minions/g-1',
      '/guest/minions/g-2',
    ])

    await ok(['check', file])
    expect((await machine('g-1').sh('curl -s http://127.0.0.1/')).stdout).toBe(
      'hello from the owner\n',
    )

    const configDump = await machine('g-1').sh(
      'containerd --config /run/quorate-containerd/config.toml config dump',
    )
    expect(configDump.stdout).toContain("endpoint = ['https://mirror.example']")
  })

  it('are restored when the cluster leaves them', async () => {
    const guest = join(cwd, 'guest.yaml')
    expect(await run(['leave', guest])).toMatchObject({
      exit: 2,
      err: expect.stringContaining('Q4101'),
    })
    expect((await run(['leave', file, '--yes', name])).err).toContain('t-hosted')

    const leaveResult = await ok(['leave', guest, '--yes', 't-hosted', '-o', 'json'])
    expect(JSON.parse(leaveResult.out)).toMatchObject({ removed: ['g-1', 'g-2'] })
    expect((await lab.fleet.machine('g-1').sh(hostStateScript)).stdout).toBe(before)
    expect(
      JSON.parse((await run(['leave', guest, '--yes', 't-hosted', '-o', 'json'])).out),
    ).toMatchObject({ removed: [] })
  })

  it('never removes hosts', async () => {
    const result = await run(['down', file])
    expect(result.out).not.toContain('removed')
    expect((await lab.fleet.machine('cp-1').sh('systemctl is-active kubelet')).stdout).toBe(
      'active\n',
    )

    await ok(['check', file])
  })
})
