import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { perlProgram } from '../../src/machine/perl-program.js'
import { shellQuote } from '../../src/machine/process.js'
import { parseManifestFiles } from '../../src/observe/stray-manifests.js'
import { mayMount } from '../machine/support/may-mount.js'

/**
 * The boot ended at 100. The variables `since`, `on` and `main` describe every unit, except those
 * that are named after their state. Like older releases, it stops at a unit that does not exist.
 */
const systemctl = `#!/bin/sh
request=$*
case $request in
  *FinishTimestamp*) echo 100; exit ;;
  'is-enabled --quiet'* | is-active*) [ -n "$on" ]; exit ;;
esac
while [ "$1" != -- ]; do shift; done
shift
for unit; do
  case $request:$unit in
    show*) printf '%s\\n' "ActiveEnterTimestampMonotonic=\${since:-200}" "MainPID=\${main:-0}" "SubState=$sub" '' ;;
    *:absent.service) exit 1 ;;
    *:is-*.service) state=\${unit#is-}; echo "\${state%.*}" ;;
    *) [ -n "$on" ] && echo enabled || echo disabled ;;
  esac
done`

const kubelet = `#!/bin/sh
case "$*" in *--gone*) echo 'err="failed to parse kubelet flag: unknown flag: --gone"' >&2; exit 1 ;; esac`

/**
 * Runs a script with scratch directories for /etc, /run and /var/lib, after `setup`. Returns its
 * findings.
 */
const collectFindings = (script, setup, tags = /^boot /) => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-startup-'))
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }))
  for (const directory of ['run', 'etc/default', 'lib/kubelet', 'lib/etcd']) {
    mkdirSync(join(dir, directory), { recursive: true })
  }
  for (const [name, text] of Object.entries({ systemctl, kubelet, script })) {
    writeFileSync(join(dir, 'run', name), text, { mode: 0o755 })
  }

  const steps = `set -ea; cp -a /etc/ld.so.* ${dir}/etc; cd ${dir}; touch etc/fstab etc/resolv.conf lib/kubelet/config.yaml
mount -n --bind etc /etc; mount -n --bind lib /var/lib; mount -n --bind run /run; cd /var/lib
${setup}
PATH=/run:$PATH sh /run/script`
  const out = execFileSync('unshare', ['--mount', '--propagation', 'private', 'sh', '-c', steps], {
    encoding: 'utf8',
  })

  return out
    .split('\n')
    .filter((line) => tags.test(line))
    .join('\n')
}

const kubeletScript = perlProgram(['observe/kubelet-flags.pl', 'observe/startup-kubelet.pl'])

const buildStartupScript = (parameters: Record<string, string>): string =>
  perlProgram(['observe/startup.pl'], {
    ...{ enabled: '', wanted: '', services: '', validator: '', files: '', readers: '' },
    ...parameters,
  })

/** A command that installs a program with this body. */
const install = (name: string, body: string): string =>
  `printf '%s\\n' '#!/bin/sh' ${shellQuote(body)} > /run/${name}; chmod +x /run/${name}`

describe.runIf(mayMount())('before a reboot', () => {
  const disk = 'mount -t tmpfs disk etcd'
  const entry = (options) => `${disk}; echo 'disk /var/lib/etcd tmpfs ${options} 0 0' > /etc/fstab`
  const byHand =
    /^boot \S+ is on a file system that neither \/etc\/fstab nor a unit mounts at \/var\/lib\/etcd$/

  it.each([
    ['mounted by hand', disk, byHand],
    [
      'mounted by hand behind a link',
      'rmdir etcd; mkdir ssd; mount -t tmpfs disk ssd; ln -s ssd etcd',
      /mounts at \/var\/lib\/ssd$/,
    ],
    [
      'mounted by hand at a path with a space',
      'rmdir etcd; mkdir "a b"; mount -t tmpfs disk "a b"; ln -s "a b" etcd',
      /mounts at \/var\/lib\/a b$/,
    ],
    ['with noauto', entry('rw,noauto'), byHand],
    ['in fstab', entry('defaults'), /^$/],
    ['with automount', entry('noauto,x-systemd.automount'), /^$/],
    ['with a unit', `${disk}; on=yes`, /^$/],
    ['mounted during the boot', `${disk}; since=50`, /^$/],
    [
      'without inodes',
      `${disk} -o nr_inodes=1; since=50`,
      /^boot \/var\/lib\/etcd has no free inodes$/,
    ],
    ['without a limit of inodes', `${disk} -o nr_inodes=0; since=50`, /^$/],
  ])('evaluates an etcd disk %s', (_, setup, expected) => {
    const script = perlProgram(['observe/startup-disks.pl'], {
      folders: '/var/lib/etcd /var/lib/etcd/. /var/lib/etcd/member',
    })
    expect(collectFindings(script, setup)).toMatch(expected)
  })

  const config = (line) => `echo '${line}' > kubelet/config.yaml`
  const flags = (text) => `echo 'KUBELET_EXTRA_ARGS="${text}"' > /etc/default/kubelet`
  const resolved = `mkdir -p /run/systemd/resolve; touch /run/systemd/resolve/resolv.conf; ${config('resolvConf: /run/systemd/resolve/resolv.conf')}`
  const state = `echo '{"policyName":"none"}' > kubelet/cpu_manager_state`

  it.each([
    ['the defaults', state, /^$/],
    ['a missing resolvConf', config('resolvConf: /etc/gone'), /^boot \/etc\/gone is missing/],
    [
      'a dangling /etc/resolv.conf',
      'ln -sf gone /etc/resolv.conf',
      /^boot \/etc\/resolv.conf is missing/,
    ],
    [
      'a flag that replaces resolvConf',
      `${config('resolvConf: /etc/gone')}; ${flags('--resolv-conf /etc/resolv.conf')}`,
      /^$/,
    ],
    ['an empty resolvConf', `rm /etc/resolv.conf; ${config('resolvConf: ""')}`, /^$/],
    ['systemd-resolved', `${resolved}; on=yes`, /^$/],
    ['the file of a disabled systemd-resolved', resolved, /systemd-resolved is turned off$/],
    [
      'an unknown flag',
      flags('--max-pods=5 --gone=1'),
      /^boot kubelet does not know --gone in \S+$/,
    ],
    [
      'an unknown flag in a file that its unit does not read',
      `${flags('--gone')}; install -D /dev/null /etc/systemd/system/kubelet.service.d/quorate-flags.conf`,
      /^$/,
    ],
    [
      'another CPU manager policy',
      `${state}; ${config('cpuManagerPolicy: static')}`,
      /does not match the CPU manager policy static$/,
    ],
    [
      'that policy as a flag',
      `${state}; ${flags('--cpu-manager-policy=static')}`,
      /policy static$/,
    ],
    ['that policy without a state', config('cpuManagerPolicy: static'), /^$/],
  ])('evaluates a kubelet with %s', (_, setup, expected) => {
    expect(collectFindings(kubeletScript, setup)).toMatch(expected)
  })

  it('asks an uploaded kubelet for the flags that it does not know', () => {
    const script = perlProgram(['observe/kubelet-flags.pl', 'steps/unknown-flag.pl'], {
      kubelet: '/run/kubelet',
    })

    expect(collectFindings(script, flags('--max-pods=5 --gone=1'), /./)).toBe('--gone')
    expect(collectFindings(script, flags('--max-pods=5'), /./)).toBe('')
  })

  it('prints the first network, the plugins, and whether a shutdown waits', () => {
    const setup = `mount -t tmpfs opt /opt; mkdir -p /opt/cni/bin /etc/cni/net.d /run/systemd/inhibit
echo x > /opt/cni/bin/ptp; touch /opt/cni/bin/empty; mkfifo /run/systemd/inhibit/1.ref
for name in .0.conf 0.bak 1.conflist 2.conf; do printf ab > /etc/cni/net.d/$name; done`
    const facts = 'network YWI= /etc/cni/net.d/1.conflist\nplugin ptp'
    const lock = 'echo WHO=kubelet > /run/systemd/inhibit/1'

    expect(collectFindings(kubeletScript, setup, /./)).toBe(`${facts}\nabrupt`)
    expect(collectFindings(kubeletScript, `${setup}; ${lock}`, /./)).toBe(facts)
  })

  it('reads manifests of any length, up to a limit, and no hidden ones', () => {
    const lengths = [0, 1, 2, 3, 44, 45, 46, 100_001]
    const setup = `mkdir -p /etc/kubernetes/manifests/directory; cd /etc/kubernetes/manifests
echo x > .hidden; for n in ${lengths.join(' ')}; do yes 'a?>~' | head -c $n > "pod $n"; done`
    const output = collectFindings(perlProgram(['observe/manifests.pl']), setup, /./)

    const content = 'a?>~\n'.repeat(20_000)
    expect(parseManifestFiles(output)).toEqual(
      lengths
        .map((n) => ({ path: `/etc/kubernetes/manifests/pod ${n}`, text: content.slice(0, n) }))
        .sort((a, b) => (a.path < b.path ? -1 : 1)),
    )
  })

  it('names a missing unit and a missing file in lines of their own', () => {
    const script = buildStartupScript({ enabled: 'absent.service', files: '/etc/absent.conf' })

    expect(collectFindings(script, '', /^(boot|not-enabled|missing) /).split('\n')).toEqual([
      'boot absent.service is missing',
      'not-enabled absent.service',
      'boot /etc/absent.conf is missing or empty',
      'missing /etc/absent.conf',
    ])
  })

  it.each([
    ['enabled', 'is-enabled is-static', ''],
    ['enabled', 'is-enabled is-disabled', 'is-disabled.service is disabled'],
    ['enabled', 'is-enabled-runtime', 'is-enabled-runtime.service is disabled'],
    ['wanted', 'is-disabled', ''],
    ['wanted', 'is-masked-runtime', 'is-masked-runtime.service is masked'],
    ['wanted', 'is-not-found is-enabled', 'is-not-found.service is missing'],
    ['wanted', 'is-enabled absent is-enabled', 'absent.service is missing'],
  ])('evaluates the %s units %s', (parameter, names, expected) => {
    const script = buildStartupScript({ [parameter]: names.replace(/\S+/g, '$&.service') })
    expect(collectFindings(script, '')).toBe(expected && `boot ${expected}`)
  })

  it('finds a missing key that a manifest names', () => {
    const setup = `p=/etc/kubernetes/pki; mkdir -p $p; echo x > $p/a.crt
printf '%s\\n' "- --cert=$p/a.crt" "- --key=$p/a.key" "# - --old=$p/b.key" > /etc/pod.yaml`
    expect(collectFindings(buildStartupScript({ readers: '/etc/pod.yaml' }), setup)).toBe(
      'boot /etc/kubernetes/pki/a.key is missing or empty',
    )
  })

  it.each([
    ['accepts', install('vip', 'echo unusual'), ''],
    ['rejects', install('vip', 'echo NOTICE; echo "line $1" >&2; echo more; exit 1'), 'line 3'],
    ['crashes on', install('vip', 'echo bug; kill -9 $$'), 'bug'],
    ['is not there to read', '', 'vip: No such file or directory'],
  ])('evaluates a validator that %s its file', (_, setup, reason) => {
    expect(
      collectFindings(buildStartupScript({ validator: 'vip 3' }), setup, /^(boot|rejected) /),
    ).toBe(reason && `rejected vip ${reason}`)
  })

  const nodeScript = buildStartupScript({ enabled: 'kubelet.service' })
  const node = `on=yes; ${install('modprobe', '')}; ${install('ctr', 'echo sha256:0; echo pause:1')}`
  const swap = "echo '/swap none swap sw 0 0' > /etc/fstab"
  const noOverlay = install('modprobe', '[ "$3" != overlay ]')

  it.each([
    ['nothing wrong', '', /^$/],
    ['swap', swap, /^boot \/etc\/fstab turns on swap/],
    ['swap in a comment', swap.replace('/swap', '#/swap'), /^$/],
    ['swap that the kubelet allows', `${swap}; ${config('failSwapOn: false')}`, /^$/],
    ['a missing module', noOverlay, /^boot the kernel module overlay cannot be loaded$/],
    [
      'the kernel of its host',
      `${noOverlay}; mkdir /run/systemd; : > /run/systemd/container`,
      /^$/,
    ],
    ['a file that its kubelet has read', 'main=$$', /^$/],
    ['a file from the future', 'main=1; touch -d tomorrow kubelet/config.yaml', /^$/],
    ['a newer file', 'main=1', /^stale kubelet has not read the changed \S+config.yaml$/],
  ])('evaluates a node with %s', (_, setup, expected) => {
    expect(collectFindings(nodeScript, `${node}; ${setup}`, /^(boot|stale) /)).toMatch(expected)
  })

  it('prints the images, the processes of the control plane, and a renewal', () => {
    const setup = `${node}; sub=start; ln -s "$(command -v sleep)" /run/kube-controller-manager
/run/kube-controller-manager 30 > /dev/null 2>&1 & trap "kill $!" EXIT
until grep -q kube /proc/$!/comm; do sleep 0.01; done`
    const lines = collectFindings(nodeScript, setup, /./).split('\n')

    const argv = Buffer.from(['/run/kube-controller-manager', '30', ''].join('\0'))
    expect(lines).toContain(`process ${argv.toString('base64')}`)
    expect(lines.filter((line) => !line.startsWith('process '))).toEqual([
      'renewing',
      'kubelet ',
      'image pause:1',
      'end',
    ])
  })

  it('fails if a program fails', () => {
    const script = `${perlProgram(['observe/startup-disks.pl'])}echo continued`
    expect(() => collectFindings(script, '')).toThrow(/the parameter folders is missing/)
  })
})
