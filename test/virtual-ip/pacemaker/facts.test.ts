import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { buildMarks } from '../../../src/cli/draw/marks.js'
import { parseBalancer } from '../../../src/observe/balancer-facts.js'
import { clusterWithPacemaker, healthyObserved } from '../../check/support/healthy.js'

/**
 * The files are output of guest/virtual-ip/pacemaker/facts.sh on three members with Corosync 3.1.7
 * and Pacemaker 2.1.5.
 */
const readFacts = (state: string, machine: string, edit = (text: string) => text) => {
  const text = readFileSync(
    new URL(`../../fixtures/pacemaker-facts/${state}.txt`, import.meta.url),
    'utf8',
  )

  return parseBalancer(clusterWithPacemaker, machine, `unit active\n${edit(text)}`, []).facts
}

const memberNames = ['cp-1', 'cp-2', 'cp-3']

describe('a balancer with Pacemaker', () => {
  it('reports its members, and that their traffic is encrypted', () => {
    const vote = { quorate: true, seen: memberNames, members: memberNames, expected: 3 }

    expect(readFacts('healthy', 'cp-1')).toMatchObject({
      standby: 'ready',
      vote,
      restrictions: [],
      encrypted: true,
    })
    expect(readFacts('one-stopped', 'cp-1').vote).toEqual({ ...vote, seen: ['cp-1', 'cp-2'] })
    expect(
      readFacts('healthy', 'cp-1', (text) => text.replace('= aes256', '= none')).encrypted,
    ).toBe(false)
  })

  it.each([
    ['one-stopped', 'cp-1', true, 'ready'],
    ['restricted', 'cp-1', true, 'ready'],
    ['restricted', 'cp-2', true, 'it is in standby'],
    [
      'restricted',
      'cp-3',
      true,
      'the constraint cli-ban-quorate-ip-10.99.0.10-on-cp-3 keeps the address away',
    ],
    ['maintenance', 'cp-1', true, 'Pacemaker has the option maintenance-mode'],
    ['no-proxy', 'cp-2', true, 'haproxy does not respond to its health check'],
    ['frozen-based', 'cp-2', true, 'pacemaker-based is frozen'],
    ['frozen-corosync', 'cp-2', false, 'corosync is frozen'],
    ['stopped', 'cp-3', false, 'corosync is inactive'],
    ['minority', 'm-3', false, 'Corosync has no quorum'],
  ])('%s on %s: votes %s, %s', (state, machine, quorate, standby) => {
    expect(readFacts(state, machine)).toMatchObject({ standby, vote: { quorate } })
  })

  it.each([
    [
      'a daemon hangs without being stopped',
      'asked controller 0',
      'asked controller 124',
      'Pacemaker does not respond',
    ],
    ['a daemon is missing', /daemon pacemaker-execd .\n/, '', 'pacemaker-execd is not running'],
    [
      'a helper has failed',
      'quorum-watch.service active',
      'quorum-watch.service failed',
      'quorate-quorum-watch is failed',
    ],
    [
      'the address was deleted',
      /resource id="quorate-ip-/,
      'resource id="other-',
      'Pacemaker has no resource for the address',
    ],
    [
      'a start has failed',
      /migration-threshold=/g,
      'fail-count="1000000" migration-threshold=',
      expect.stringMatching(/has failed on it$/),
    ],
  ])('is not ready if %s', (_, pattern, replacement, standby) => {
    expect(
      readFacts('healthy', 'cp-1', (text) => text.replace(pattern, replacement)).standby,
    ).toEqual(standby)
  })

  it('names the command that lifts each restriction', () => {
    const listUndoCommands = (...args: Parameters<typeof readFacts>) =>
      readFacts(...args).restrictions?.map((restriction) => restriction.undo)

    expect(listUndoCommands('restricted', 'cp-2')).toEqual([
      'crm_attribute --node cp-2 --name standby --delete',
    ])
    expect(listUndoCommands('restricted', 'cp-3')).toEqual([
      'crm_resource --clear --resource quorate-ip-10.99.0.10',
    ])
    expect(listUndoCommands('maintenance', 'cp-1')).toEqual([
      'crm_attribute --name maintenance-mode --delete',
    ])
    expect(listUndoCommands('no-proxy', 'cp-2')).toEqual([])
    expect(
      listUndoCommands('no-proxy', 'cp-2', (text) =>
        text.replaceAll('quorate-turn-needs-proxy', 'mine'),
      ),
    ).toEqual([`cibadmin --delete --xml-text '<rsc_location id="mine"/>'`])
  })

  it('is ready although it is preferred', () => {
    const withPreference = (text: string) =>
      text.replace(/status <ban .*\n/, '').replace(/cli-ban-(.*score=")-/, 'cli-prefer-$1')

    expect(readFacts('restricted', 'cp-3', withPreference)).toMatchObject({
      standby: 'ready',
      restrictions: [{ blocks: false }],
    })
  })
})

it('status marks balancers that do not vote or cannot take over', () => {
  const observed = healthyObserved(clusterWithPacemaker)
  const states = [
    readFacts('healthy', 'cp-1'),
    readFacts('restricted', 'cp-2'),
    readFacts('stopped', 'cp-3'),
  ]

  observed.balancers = states.map((facts, i) => ({ ...facts, machine: `lb-${i + 1}` }))
  expect(
    observed.balancers.map(({ machine }) =>
      buildMarks(clusterWithPacemaker, observed).machines.get(machine),
    ),
  ).toEqual([
    { level: 'good', notes: ['has the virtual IP'] },
    { level: 'warn', notes: ['cannot take over'] },
    { level: 'bad', notes: ['not in the quorum'] },
  ])
})
