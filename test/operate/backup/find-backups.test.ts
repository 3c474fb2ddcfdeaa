import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { withBackupDefaults } from '../../../src/config/backup.js'
import { defaults } from '../../../src/config/defaults.js'
import type { Fleet } from '../../../src/machine/fleet.js'
import { runProcess } from '../../../src/machine/process.js'
import type { Event } from '../../../src/model/event.js'
import { chooseLatest, listClusterBackups } from '../../../src/operate/backup/find-backups.js'
import { demo } from '../../support/demo.js'

const root = mkdtempSync(join(tmpdir(), 'quorate-find-backups-'))
afterAll(() => rmSync(root, { recursive: true }))

const formatName = (day: number, authority = '1a2b3c4d', cluster = 'demo'): string =>
  `${cluster}-2026010${day}T000000Z-${authority}.tar.gz.age`

const store = (machine: string, name: string, content = Buffer.alloc(1)): void => {
  mkdirSync(join(root, machine), { recursive: true })
  writeFileSync(join(root, machine, name), content)
}

const content = randomBytes(8 * 1024 ** 2)
store('cp-1', formatName(1), content)
store('cp-1', formatName(2))
store('cp-1', formatName(5, '1a2b3c4d', 'other'))
store('cp-2', formatName(2))
store('cp-2', formatName(3))
store('cp-2', formatName(4, 'deadbeef'))

/** Each machine has a directory of its own. That of cp-3 does not exist yet. */
const list = async (...lost: string[]) => {
  const machine = (name: string) => ({
    name,
    sh: async (script: string) => {
      if (lost.includes(name)) throw new Error('no route')
      return runProcess(['sh'], { stdin: script.replace(defaults.backupFolder, join(root, name)) })
    },
  })

  const events: Partial<Event>[] = []
  const cluster = { ...demo, backup: withBackupDefaults({}) }
  const fleet = { machine } as unknown as Fleet
  const backups = await listClusterBackups({ cluster, fleet }, (event) => events.push(event))

  return { backups, names: backups.map(({ row }) => row.name), events }
}

describe('the backups of a cluster', () => {
  it('are those of all control planes, each once, newest first', async () => {
    const { names, events } = await list()

    expect(names).toEqual([formatName(4, 'deadbeef'), ...[3, 2, 1].map((day) => formatName(day))])
    expect(events).toEqual([])
  })

  it('are found on the control planes that respond, with a warning of the others', async () => {
    const { names, events } = await list('cp-2')

    expect(names).toEqual([formatName(2), formatName(1)])
    expect(events).toMatchObject([{ level: 'warning', text: expect.stringContaining('cp-2') }])
    await expect(list('cp-1', 'cp-2', 'cp-3')).rejects.toThrow('no route')
  })

  it('are read completely', async () => {
    const { location, row } = (await list()).backups[3]
    const parts: Uint8Array[] = []
    for await (const part of location.read(row.name)) parts.push(part)

    expect(Buffer.concat(parts).equals(content)).toBe(true)
    await expect(location.read('gone')[Symbol.asyncIterator]().next()).rejects.toThrow('gone')
  })

  it('have a latest one that is of this CA and not from the future, if there is such', async () => {
    const { backups } = await list()
    const choose = (authority: string, day: number): string | undefined =>
      chooseLatest(backups, authority, Date.UTC(2026, 0, day))?.row.name

    expect(choose('1a2b3c4d', 9)).toBe(formatName(3))
    expect(choose('1a2b3c4d', 2)).toBe(formatName(2))
    expect(choose('99999999', 9)).toBe(formatName(4, 'deadbeef'))
  })
})
