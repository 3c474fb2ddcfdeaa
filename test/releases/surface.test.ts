import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, it } from 'vitest'
import { parseCommandLine } from '../../src/cli/parse.js'
import { commands, groups } from '../../src/cli/table.js'
import { previousTimings } from '../../src/config/deprecated-values.js'
import { previousCodes } from '../../src/model/codes/releases.js'
import { newStateForEachTest, root } from '../operate/support/state-root.js'
import {
  fixture,
  listFilesRecursively,
  readRecordedEvents,
  recordedReleases,
  unpackTo,
} from './support/fixtures.js'
import { toStepLine } from './support/running-surface.js'
import { surfaceOf } from './support/surface.js'

newStateForEachTest()
let currentSurface: Set<string>

beforeAll(async () => {
  currentSurface = new Set(await surfaceOf(join(import.meta.dirname, '../..')))
  for (const [previous, code] of Object.entries(previousCodes)) {
    if (currentSurface.has(`code ${code}`)) currentSurface.add(`code ${previous}`)
  }
  for (const previous of previousTimings.keys()) {
    currentSurface.add(`value .spec.timing ${previous}`)
  }
})

it.each(['713051b', '91f987d', ...recordedReleases])(
  'nothing that %s offered was removed',
  (release) => {
    const releasedSurface = readFileSync(fixture(release, 'surface.txt'), 'utf8')
    expect(
      releasedSurface.split('\n').filter((line) => line !== '' && !currentSurface.has(line)),
    ).toEqual([])
  },
)

const archivesWithJournals = recordedReleases.flatMap((release) =>
  ['lab-interrupted', 'taken-over'].map((name) => [name, release]),
)

it.each(archivesWithJournals)(
  'the steps in the journal of %s by %s keep their names',
  (name, release) => {
    const journals = listFilesRecursively(
      unpackTo(root, fixture(release, `${name}.tar.gz`)),
    ).filter((path) => path.endsWith('.ndjson'))
    const steps = journals
      .flatMap((path) => readRecordedEvents(join(root, path)))
      .flatMap((event) => ('step' in event ? [event.step] : []))

    expect(steps).toContain('control-plane/start/cp-1')
    expect(steps.filter((step) => !currentSurface.has(toStepLine(step)))).toEqual([])
  },
)

it('the previous name of a flag sets the current flag', () => {
  expect(parseCommandLine(['drill', '--confirm', 'prod'], commands, groups).flags.yes).toBe('prod')
})
