import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { machineFiles } from '../../src/render/machine-files.js'
import { buildStepFactsQuery } from '../../src/steps/facts-query.js'
import {
  obsoleteFiles,
  removeObsoleteFilesScript,
  returnContainerdConfigScript,
} from '../../src/steps/obsolete-files.js'
import { colocated, externalEtcd, fast, stacked } from '../render/support/clusters.js'

/**
 * Runs the upgrade script with a real shell on a simulated machine. Its systemctl stores the state
 * of units in files.
 */

let dir: string
const unitDir = (): string => join(dir, 'etc/systemd/system')

const setUnitState = (state: 'enabled' | 'active', ...names: string[]): void => {
  for (const name of names) writeFileSync(join(dir, state, name), '')
}

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'quorate-obsolete-'))
  for (const directory of ['etc/systemd/system', 'enabled', 'active', 'bin']) {
    mkdirSync(join(dir, directory), { recursive: true })
  }

  const systemctl = `#!/bin/sh
cd ${dir}
command=$1
for unit; do :; done
case $command in
  cat) [ -e "etc/systemd/system/$unit" ] ;;
  is-enabled) [ -e "enabled/$unit" ] ;;
  is-active) [ -e "active/$unit" ] ;;
  enable) : > "enabled/$unit" ;;
  start) : > "active/$unit"; echo "start $unit" >> log ;;
  disable) [ -e "etc/systemd/system/$unit" ] && rm -f "enabled/$unit" "active/$unit" && echo "stop $unit" >> log ;;
esac
`

  writeFileSync(join(dir, 'bin/systemctl'), systemctl)
  chmodSync(join(dir, 'bin/systemctl'), 0o755)
})

afterEach(() => rmSync(dir, { recursive: true, force: true }))

const upgrade = (): void => {
  const script = removeObsoleteFilesScript
    .replaceAll('/etc/systemd/system', unitDir())
    .replaceAll('/usr/local/libexec', join(dir, 'libexec'))
  execFileSync('sh', ['-c', script], {
    env: { PATH: `${join(dir, 'bin')}:${process.env.PATH}` },
    stdio: 'pipe',
  })
}

it('an upgrade replaces obsolete units with their successors in the same state, and removes their files', () => {
  for (const name of [
    'quorate-api-door.service',
    'quorate-etcd-door.service',
    'quorate-api-gate.service',
    'quorate-etcd-gate.service',
  ]) {
    writeFileSync(join(unitDir(), name), '')
  }

  setUnitState('enabled', 'quorate-api-door.service', 'quorate-etcd-door.service')
  setUnitState('active', 'quorate-api-door.service')
  mkdirSync(join(dir, 'libexec/quorate'), { recursive: true })
  writeFileSync(join(dir, 'libexec/quorate/api-door'), '')

  for (const _ of ['upgrade', 'upgrade again']) {
    upgrade()
    expect(readdirSync(unitDir()).sort()).toEqual([
      'quorate-api-gate.service',
      'quorate-etcd-gate.service',
    ])
    expect(readdirSync(join(dir, 'enabled')).sort()).toEqual([
      'quorate-api-gate.service',
      'quorate-etcd-gate.service',
    ])
    expect(readdirSync(join(dir, 'active'))).toEqual(['quorate-api-gate.service'])
    expect(existsSync(join(dir, 'libexec/quorate/api-door'))).toBe(false)
  }

  expect(readFileSync(join(dir, 'log'), 'utf8')).toBe(
    'start quorate-api-gate.service\nstop quorate-api-door.service\nstop quorate-etcd-door.service\n',
  )
})

it('an obsolete unit is stopped even if its successor is not needed', () => {
  writeFileSync(join(unitDir(), 'quorate-api-door.service'), '')
  setUnitState('active', 'quorate-api-door.service')

  upgrade()

  expect([readdirSync(unitDir()), readdirSync(join(dir, 'active'))]).toEqual([[], []])
})

it('every machine is checked for obsolete files, and none of them is still in use', () => {
  expect(buildStepFactsQuery([]).exists).toEqual(expect.arrayContaining(obsoleteFiles))

  for (const cluster of [stacked(), colocated(), externalEtcd()]) {
    for (const machine of cluster.machines) {
      for (const { path } of machineFiles(cluster, machine, fast, { lab: false, iface: 'host0' })) {
        expect(obsoleteFiles).not.toContain(path)
      }
    }
  }
})

it.each([
  ['a copy', '# Written by quorate; x', 'of the owner', 'of the owner'],
  ['no copy', '# Written by quorate; x', undefined, undefined],
  ['a newer file of the owner', 'newer', 'of the owner', 'newer'],
])("the owner's containerd configuration returns, with %s", (_, current, copy, expected) => {
  const config = join(dir, 'config.toml')
  writeFileSync(config, `${current}\n`)
  if (copy) writeFileSync(`${config}.before-quorate`, `${copy}\n`)

  const script = returnContainerdConfigScript.replaceAll('/etc/containerd', dir)
  execFileSync('sh', ['-c', script])
  execFileSync('sh', ['-c', script])

  expect(existsSync(config) ? readFileSync(config, 'utf8').trim() : undefined).toBe(expected)
})
