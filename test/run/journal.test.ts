import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { openJournal, startRun } from '../../src/run/journal.js'
import { newStateForEachTest, root } from '../operate/support/state-root.js'

newStateForEachTest()

it('a journal continues on a new line after a line that was cut off', async () => {
  const path = join(root, 'prod.ndjson')

  const write = async (text: string): Promise<void> => {
    const run = startRun()
    const journal = await openJournal(path, run)
    run.emit({ type: 'note', level: 'info', text })
    await journal.close()
  }

  await write('first')
  const truncatedLine = '{"v":1,"type":"note","te'
  writeFileSync(path, truncatedLine, { flag: 'a' })
  await write('second')
  await write('third')

  const lines = readFileSync(path, 'utf8').split('\n')
  expect(
    lines.map((line) => (line && line !== truncatedLine ? JSON.parse(line).text : line)),
  ).toEqual(['first', truncatedLine, 'second', 'third', ''])
})
