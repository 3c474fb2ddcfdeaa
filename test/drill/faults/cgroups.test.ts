import { spawnSync } from 'node:child_process'
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { packageFile } from '../../../src/package.js'

/**
 * Tests the cgroup shell functions against plain files in the kernel's formats.
 * test/machines/drill/short-drill.test.ts uses real groups.
 */

let dir: string
const pod = 'kubepods/pod1'

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'quorate-cgroups-'))
  mkdirSync(join(dir, pod), { recursive: true })
  for (const name of ['cgroups.sh', 'functions.sh']) {
    copyFileSync(packageFile(`guest/faults/${name}`), join(dir, name))
  }
})

afterEach(() => rmSync(dir, { recursive: true }))

const sh = (script: string) =>
  spawnSync('sh', ['-c', `. ./cgroups.sh; cgroups=.; ${script}`], { cwd: dir, encoding: 'utf8' })

const limitCpu = () => sh(`group_of() { group=${pod}/container; }; limit_processor etcd 250`).status

it.each([
  {
    version: 1,
    files: { [`${pod}/cpu.cfs_period_us`]: '100000' },
    file: 'cpu.cfs_quota_us',
    before: '-1',
    limited: '25000',
  },
  {
    version: 2,
    files: { 'cgroup.controllers': 'cpu' },
    file: 'cpu.max',
    before: '200000 100000',
    limited: '25000 100000',
  },
])(
  'limits a pod and restores its previous limit with version $version',
  ({ files, file, before, limited }) => {
    for (const [name, text] of Object.entries({ ...files, [`${pod}/${file}`]: before })) {
      writeFileSync(join(dir, name), `${text}\n`)
    }
    const readLimit = () => readFileSync(join(dir, pod, file), 'utf8').trim()

    expect([limitCpu(), readLimit(), sh('limits_are_gone').status]).toEqual([0, limited, 1])
    expect([sh('remove_limits && remove_limits && limits_are_gone').status, readLimit()]).toEqual([
      0,
      before,
    ])

    rmSync(join(dir, pod), { recursive: true })
    expect(sh('remove_limits && limits_are_gone').status).toBe(0)
  },
)

it.each([
  ['8:0 10', 1],
  ['8:0 rbps=max wbps=max riops=max wiops=10', 1],
  ['8:0 rbps=1000 wbps=max riops=max wiops=max', 0],
  ['8:16 10', 0],
  ['', 0],
])('tells from %j whether the writes to disk 8:0 are still limited', (text, status) => {
  writeFileSync(join(dir, 'io'), `${text}\n`)
  writeFileSync(join(dir, 'limits'), 'io 8:0 0\n')

  expect(sh('limits_are_gone').status).toBe(status)
})

it('refuses to limit a process that is in no pod', () => {
  const { status, stderr } = sh('pids() { echo $$; }; limit_processor etcd 250')

  expect([status, stderr]).toEqual([
    1,
    expect.stringContaining('etcd is not in a control group of its own pod'),
  ])
})
