import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { guestScript } from '../../src/machine/guest-script.js'
import { mayMount } from '../machine/support/may-mount.js'

/** The boot ended at 100. The variables `since` and `enabled` describe every unit. */
const systemctl = `#!/bin/sh
case "$*" in
  *FinishTimestamp*) echo 100 ;;
  *ActiveEnter*) echo "\${since:-200}" ;;
  'is-enabled --quiet'* | is-active*) [ -n "$enabled" ] ;;
  is-enabled*) [ -n "$enabled" ] && echo enabled || echo disabled ;;
esac`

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
    ['with noauto', entry('rw,noauto'), byHand],
    ['in fstab', entry('defaults'), /^$/],
    ['with automount', entry('noauto,x-systemd.automount'), /^$/],
    ['with a unit', `${disk}; enabled=yes`, /^$/],
    ['mounted during the boot', `${disk}; since=50`, /^$/],
    [
      'without inodes',
      `${disk} -o nr_inodes=1; since=50`,
      /^boot \/var\/lib\/etcd has no free inodes$/,
    ],
    ['without a limit of inodes', `${disk} -o nr_inodes=0; since=50`, /^$/],
  ])('evaluates an etcd disk %s', (_, setup, expected) => {
    const script = guestScript('observe/startup-disks.sh', {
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
    ['systemd-resolved', `${resolved}; enabled=yes`, /^$/],
    ['the file of a disabled systemd-resolved', resolved, /systemd-resolved is turned off$/],
    [
      'an unknown flag',
      flags('--max-pods=5 --gone=1'),
      /^boot kubelet does not know --gone in \S+$/,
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
    expect(
      collectFindings(
        guestScript('observe/startup-kubelet.sh', {}, 'observe/kubelet-flags.sh'),
        setup,
      ),
    ).toMatch(expected)
  })

  it('names a missing unit and a missing file in lines of their own', () => {
    const script = guestScript('observe/startup.sh', {
      enabled: 'absent.service',
      wanted: '',
      validator: '',
      files: '/etc/absent.conf',
      readers: '',
    })

    const setup = "echo 'echo not-found' > /run/systemctl; chmod +x /run/systemctl"
    expect(collectFindings(script, setup, /^(boot|not-enabled|missing) /).split('\n')).toEqual([
      'boot absent.service is missing',
      'not-enabled absent.service',
      'boot /etc/absent.conf is missing or empty',
      'missing /etc/absent.conf',
    ])
  })

  it('finds a missing key that a manifest names', () => {
    const script = guestScript('observe/startup.sh', {
      enabled: '',
      wanted: '',
      validator: '',
      files: '',
      readers: '/etc/pod.yaml',
    })

    const setup = `p=/etc/kubernetes/pki; mkdir -p $p; echo x > $p/a.crt
printf '%s\\n' "- --cert=$p/a.crt" "- --key=$p/a.key" "# - --old=$p/b.key" > /etc/pod.yaml`
    expect(collectFindings(script, setup)).toBe(
      'boot /etc/kubernetes/pki/a.key is missing or empty',
    )
  })
})
