import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { renderRecoveryWarning } from '../../../src/cli/commands/recover.js'
import { runProcess } from '../../../src/machine/process.js'
import { toSshConnectionError } from '../../../src/machine/ssh-errors.js'
import { problemCodes } from '../../../src/model/problem-codes.js'
import {
  buildRecoverScript,
  readEtcdDataSize,
  requireRecoveryNeeded,
  type SurvivingEtcdData,
} from '../../../src/operate/commands/recover.js'
import { FakeMachine } from '../../support/fake-machine.js'

const copy = (machine: string) => ({
  machine,
  revision: 10,
  hash: 'a',
  compactRevision: 1,
  objects: 5,
})

const buildSurvivingData = (overrides: Partial<SurvivingEtcdData>): SurvivingEtcdData => ({
  cluster: 'prod',
  members: 3,
  copies: [],
  damaged: [],
  unexamined: [],
  empty: [],
  silent: [],
  ...overrides,
})

const getRefusalCode = (survivingData: SurvivingEtcdData): string | undefined => {
  try {
    requireRecoveryNeeded(survivingData)
    return undefined
  } catch (error) {
    return (error as { problem: { code: string } }).problem.code
  }
}

it('the data of a member that refuses the login is not inspected, and not given up like that of an unreachable one', async () => {
  const createFailingMachine = (output: string) =>
    new FakeMachine('cp-1', '10.0.0.1', () => {
      throw toSshConnectionError(
        { name: 'cp-1', address: '10.0.0.1', user: 'root', port: 22, isBehindProxy: false },
        output,
        'true',
      )
    })

  expect(
    await readEtcdDataSize(
      createFailingMachine('ssh: connect to host 10.0.0.1 port 22: No route to host'),
    ),
  ).toBeUndefined()
  await expect(
    readEtcdDataSize(createFailingMachine('root@10.0.0.1: Permission denied (publickey).')),
  ).rejects.toMatchObject({
    problem: { code: problemCodes['ssh-login-refused'] },
  })
})

describe('a recovery', () => {
  it('is rejected if enough members have their data, or none has any', () => {
    expect(
      getRefusalCode(buildSurvivingData({ copies: [copy('a'), copy('b')], empty: ['c'] })),
    ).toBe(problemCodes['etcd-members-stopped'])
    expect(getRefusalCode(buildSurvivingData({ empty: ['a', 'b'], silent: ['c'] }))).toBe(
      problemCodes['etcd-data-gone'],
    )
    expect(
      getRefusalCode(buildSurvivingData({ copies: [copy('a')], empty: ['b', 'c'] })),
    ).toBeUndefined()
    expect(
      getRefusalCode(
        buildSurvivingData({
          copies: [copy('a')],
          damaged: [{ machine: 'b', reason: 'crc' }],
          silent: ['c'],
        }),
      ),
    ).toBeUndefined()
  })

  it('does not count the data of a member that an earlier recovery removed', () => {
    const previous = copy('c')
    const newest = { ...copy('a'), revision: previous.revision + 1_000_000_000 }
    expect(
      getRefusalCode(buildSurvivingData({ copies: [newest, previous], empty: ['b'] })),
    ).toBeUndefined()
    expect(
      getRefusalCode(
        buildSurvivingData({
          copies: [newest, { ...newest, revision: newest.revision - 1000 }, previous],
        }),
      ),
    ).toBe(problemCodes['etcd-members-stopped'])
  })

  it('is rejected while data that could be newer was not inspected', () => {
    const unexamined = [{ machine: 'b', reason: 'disk full', unexamined: true as const }]
    expect(
      getRefusalCode(buildSurvivingData({ copies: [copy('a')], unexamined, silent: ['c'] })),
    ).toBe(problemCodes['etcd-data-not-examined'])
    expect(getRefusalCode(buildSurvivingData({ unexamined, empty: ['a', 'c'] }))).toBe(
      problemCodes['etcd-data-not-examined'],
    )
    expect(getRefusalCode(buildSurvivingData({ copies: [copy('a'), copy('c')], unexamined }))).toBe(
      problemCodes['etcd-members-stopped'],
    )
  })

  it('keeps the previous data of a member if it runs again, when etcd has created an empty store', async () => {
    const root = mkdtempSync(join(tmpdir(), 'quorate-recover-'))

    const store = (...path: string[]): void => {
      mkdirSync(join(root, ...path.slice(0, -1)), { recursive: true })
      writeFileSync(join(root, ...path), '')
    }

    const leave = (): Promise<unknown> =>
      runProcess(['sh'], {
        stdin: buildRecoverScript('stop_control_plane() { :; }\nleave_former_cluster', root),
      })

    store('member', 'wal', '0.wal')
    await leave()
    store('member', 'snap', 'db')
    await leave()

    const pathsExist = [join('before-recovery', 'member', 'wal', '0.wal'), 'member'].map((path) =>
      existsSync(join(root, path)),
    )
    rmSync(root, { recursive: true })

    expect(pathsExist).toEqual([true, false])
  })

  it('shows what would be lost, and that a stopped machine may have more data', () => {
    const text = renderRecoveryWarning(
      buildSurvivingData({ copies: [copy('a')], empty: ['b'], silent: ['c'] }),
    ).join('\n')

    expect(text).toContain('a: revision 10, 5 objects')
    expect(text).toMatch(/no response +c: if you can start it/)
  })
})
