import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { guestScript } from '../../src/machine/guest-script.js'

let dir = ''

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'quorate-kubeconfigs-'))
})

afterEach(() => rmSync(dir, { recursive: true, force: true }))

const write = (path: string, text: string): void => {
  mkdirSync(dirname(join(dir, path)), { recursive: true })
  writeFileSync(join(dir, path), text)
}

/** A process in a pod, as /proc shows it. */
const addProcess = (
  pid: number,
  component: string,
  namespace: string,
  kubeconfig: string,
): void => {
  write(
    `proc/${pid}/mountinfo`,
    `30 1 8:1 /pods/00-${pid}/etc-hosts /etc/hosts rw - ext4 /dev/sda rw\n`,
  )
  write(`proc/${pid}/root/${dir}/etc/${component.replace('kube-', '')}.conf`, kubeconfig)
  symlinkSync(`/usr/local/bin/${component}`, join(dir, `proc/${pid}/exe`))
  mkdirSync(join(dir, `log/${namespace}_${component}_00-${pid}`), { recursive: true })
}

it('restarts only the components of this machine whose kubeconfig has changed since their start', () => {
  write('etc/scheduler.conf', 'old certificate')
  write('etc/controller-manager.conf', 'new certificate')
  addProcess(100, 'kube-controller-manager', 'kube-system', 'old certificate')
  addProcess(200, 'kube-scheduler', 'kube-system', 'old certificate')

  // Hosted control planes run the same components, with other kubeconfigs.
  addProcess(99, 'kube-controller-manager', 'quorate-guest', 'other')
  addProcess(300, 'kube-scheduler', 'quorate-guest', 'other')

  const script = guestScript('steps/reload-kubeconfigs.sh', {}, 'faults/functions.sh')
    .replaceAll('/proc', `${dir}/proc`)
    .replaceAll('/var/log/pods', `${dir}/log`)
    .replace('etc=/etc/kubernetes', `etc=${dir}/etc`)
    // `kill` is a builtin of the shell and cannot be replaced by a stub on the PATH.
    .replace(
      'kill "$pid"',
      `echo $pid >> ${dir}/killed; mv ${dir}/proc/$pid ${dir}/proc/1$pid; mv ${dir}/log/*-$pid ${dir}/log/kube-system_new_00-$pid`,
    )

  execFileSync('sh', [], { input: script })

  expect(readFileSync(join(dir, 'killed'), 'utf8')).toBe('100\n')
})
