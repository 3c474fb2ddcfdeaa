import { appendFileSync, mkdirSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createJournalReader } from '../../../src/dashboard/server/journal-reader.js'
import { followViews } from '../../../src/dashboard/server/views.js'
import { renderJsonReport } from '../../../src/drill/report/json.js'
import type { Event, EventBody } from '../../../src/model/event.js'
import { problem } from '../../../src/model/problem.js'
import { takeLock } from '../../../src/run/lock.js'
import { sampleReport } from '../../drill/report/support/sample.js'
import { createScratchDirectory, sampleSnapshot } from '../support/sample.js'

const at = '2026-12-26T10:00:00.000Z'

const renderJournal = (run: string, ...bodies: EventBody[]): string =>
  bodies.map((body, seq) => `${JSON.stringify({ v: 1, run, seq, at, ...body })}\n`).join('')

const runStarted = (command: string): EventBody => ({
  type: 'run.started',
  verb: command,
  cluster: 'shop',
  place: 'lab',
  machines: [],
})

const warning = (text: string): EventBody => ({ type: 'note', level: 'warning', text })

describe('the journal reader', () => {
  const open = () => {
    const path = join(createScratchDirectory(), 'journal')
    const events: Event[] = []
    return { path, events, read: createJournalReader(path, (event) => events.push(event)) }
  }

  it('starts with the last run, even after gigabytes and if that run is long', async () => {
    const { path, events, read } = open()
    writeFileSync(path, renderJournal('first', runStarted('up')))
    truncateSync(path, 8 * 2 ** 30)

    const notes = Array.from({ length: 5000 }, () => warning('é "type":"run.started"'))
    appendFileSync(
      path,
      `\n${renderJournal('before', runStarted('up'))}${renderJournal('last', runStarted('apply'), ...notes)}`,
    )
    await read()

    expect(events).toHaveLength(5001)
    expect(
      new Set(events.map((event) => `${event.run} ${'text' in event ? event.text : ''}`)),
    ).toEqual(new Set(['last ', 'last é "type":"run.started"']))
  })

  it('waits for the file and for the end of a line, skips a broken line, and starts again in a new file', async () => {
    const { path, events, read } = open()
    expect(await read()).toBe(false)

    const line = renderJournal('a', runStarted('up'))
    writeFileSync(path, line.slice(0, 90))
    await read()
    expect(events).toEqual([])

    appendFileSync(path, `${line.slice(90)}{"v":1,"ru\nnull\n${renderJournal('a', warning('w'))}`)
    expect([await read(), await read()]).toEqual([true, false])

    writeFileSync(path, renderJournal('b', runStarted('up')))
    await read()
    expect(events.map(({ run, type }) => `${run} ${type}`)).toEqual([
      'a run.started',
      'a note',
      'b run.started',
    ])
  })
})

describe('the views', () => {
  const start = async (
    prepare: (files: { journal: string; drills: string }) => void = () => {},
  ) => {
    const directory = createScratchDirectory()
    const files = {
      journal: join(directory, 'journal'),
      lock: join(directory, 'lock'),
      drills: join(directory, 'drills'),
    }

    prepare(files)
    const stop = new AbortController()
    onTestFinished(() => stop.abort())

    const source = await followViews(
      { current: sampleSnapshot, listen: () => () => {} },
      files,
      stop.signal,
    )

    let view = source.current()
    source.listen(() => {
      view = source.current()
    })
    const write = (...bodies: EventBody[]): void =>
      appendFileSync(files.journal, renderJournal('run', ...bodies))

    return {
      files,
      write,
      view: () => view,
      lock: () => takeLock(files.lock, 'apply', () => new Date()),
    }
  }

  const addReport = (drills: string, id: string, text: string): void => {
    mkdirSync(join(drills, id), { recursive: true })
    writeFileSync(join(drills, id, 'report.json'), text)
  }

  it('show a change with its steps and clients while it runs, and its result', async () => {
    const { write, view, lock } = await start()
    expect(view().activity).toBeUndefined()

    const heldLock = await lock()
    const clients = [{ name: 'writes', requests: 10, failed: 1, longestMs: 200 }]
    const recent = { requests: 20, failed: 0, slowMs: 9 }
    const step = { step: 'b', title: 'restart etcd', machine: 'cp-1' }

    write(
      runStarted('apply'),
      { type: 'steps.planned', steps: 3 },
      { type: 'step.done', step: 'a', title: 'write files', ms: 1, changed: true },
      { type: 'step.started', ...step },
      { type: 'of.a.later.release' } as never,
      { type: 'clients.sampled', clients, recent },
    )

    await expect
      .poll(() => view().activity)
      .toMatchObject({
        state: 'running',
        done: 1,
        total: 3,
        running: [{ title: 'restart etcd', machine: 'cp-1', since: at }],
        clients,
        requests: [{ at, ...recent }],
      })

    write(
      {
        type: 'step.failed',
        ...step,
        ms: 1,
        problem: problem('unexpected-error', { reason: 'no room' }),
      },
      { type: 'run.finished', verb: 'apply', ok: false, ms: 1, changed: 1 },
    )

    await heldLock.release()
    const log = [
      { text: 'write files' },
      { level: 'failed', text: expect.stringMatching(/^restart etcd: .*no room/) },
    ]

    await expect.poll(() => view().activity).toMatchObject({ state: 'failed', running: [], log })
  })

  it('show the fault of a drill, and a killed drill as killed', async () => {
    const { write, view, lock } = await start()
    const heldLock = await lock()
    const fault = { of: 2, fault: 'f', title: 'power off', victims: ['lb-1'], predictedMs: 500 }

    const result = {
      verdict: 'pass',
      probe: 'p',
      spanMs: 400,
      longestMs: 400,
      redundancyMs: 1,
      safety: 'valid',
      ms: 1,
    } as const

    write(
      runStarted('drill'),
      { type: 'drill.fault.done', n: 1, ...fault, ...result, reasons: [] },
      { type: 'drill.fault.started', n: 2, role: 'holder', ...fault },
      { type: 'drill.fault.phase', n: 2, fault: 'f', phase: 'hold' },
    )

    await expect
      .poll(() => view().activity)
      .toMatchObject({
        state: 'running',
        done: 1,
        fault: { phase: 'fault active' },
        faults: [{ outageMs: 400 }],
      })

    await heldLock.release()
    await expect.poll(() => view().activity?.state).toBe('killed')
    expect(view().activity?.fault).toBeUndefined()
  })

  it('stay small during a long run', async () => {
    const sampleEvent: EventBody = {
      type: 'clients.sampled',
      clients: [],
      recent: { requests: 1, failed: 0, slowMs: 1 },
    }

    const events = Array.from({ length: 3000 }, (_, index) => [
      sampleEvent,
      warning(`${index}`),
    ]).flat()
    const { view } = await start(({ journal }) =>
      writeFileSync(journal, renderJournal('run', runStarted('upgrade'), ...events)),
    )

    expect(view().activity?.log.at(-1)?.text).toBe('2999')
    expect(JSON.stringify(view().activity).length).toBeLessThan(20_000)
  })

  it('list the reports, latest first, and name one that is damaged', async () => {
    const report = sampleReport()
    const { files, write, view } = await start(({ drills }) => {
      addReport(drills, '2026-01', renderJsonReport(report))
      addReport(drills, '2026-02', '{')
      mkdirSync(join(drills, '2026-03'))
    })

    const passed = report.faults.filter(({ verdict }) => verdict === 'pass').length
    expect(view().reports).toMatchObject([{ id: '2026-01', startedAt: report.startedAt, passed }])
    expect(view().snapshot.troubles).toEqual([
      expect.stringContaining('2026-02/report.json cannot be read'),
    ])

    addReport(files.drills, '2026-04', renderJsonReport(report))
    write(runStarted('drill'), { type: 'run.finished', verb: 'drill', ok: true, ms: 1, changed: 0 })
    await expect.poll(() => view().reports.map(({ id }) => id)).toEqual(['2026-04', '2026-01'])
  })

  it('count an application that has failed in a drill whose faults have passed', async () => {
    const report = sampleReport()
    const faults = report.faults.filter(({ verdict }) => verdict === 'pass')
    const text = renderJsonReport({
      ...report,
      faults,
      applications: [{ verdict: 'fail' }, { verdict: 'pass' }],
    })

    const { view } = await start(({ drills }) => addReport(drills, '2026-01', text))
    expect(view().reports).toMatchObject([{ passed: faults.length, failed: 1 }])
  })

  it('name a journal that cannot be read, until it can', async () => {
    const { files, view } = await start(({ journal }) =>
      mkdirSync(join(journal, 'folder'), { recursive: true }),
    )
    expect(view().snapshot.troubles).toEqual([expect.stringContaining('cannot be read')])

    rmSync(files.journal, { recursive: true })
    await expect.poll(() => view().snapshot.troubles).toEqual([])
  })
})
