import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import type { EventBody } from '../../../src/model/event.js'
import { readObservedFiles } from '../../../src/operate/backup/observed-files.js'
import { kubeadmObserved } from '../../support/kubeadm-observed.js'

const dir = mkdtempSync(join(tmpdir(), 'quorate-observed-files-'))
afterAll(() => rmSync(dir, { recursive: true, force: true }))
const file = join(dir, "the owner's key")
writeFileSync(file, 'secret')

/** Runs the script locally, with the paths of this test and without a search for API servers. */
const runLocally = (script: string): string =>
  execFileSync('sh', ['-c', script.replace(/^: "\$\{paths:\?\}"$/m, 'paths=$OWN; grep() { :; }')], {
    env: { ...process.env, OWN: `${file}\n${dir}/missing` },
    encoding: 'utf8',
  })

const read = (respond: (machine: string, script: string) => string, events: EventBody[] = []) => {
  const machine = (name: string) => ({
    sh: async (script: string) => ({ stdout: respond(name, script), stderr: '', exit: 0 }),
  })

  return readObservedFiles({
    cluster: kubeadmObserved(),
    ctx: { fleet: { machine }, emit: (event) => events.push(event) },
  } as never)
}

it('has an archive of each machine that responds completely, and names the others', async () => {
  const events: EventBody[] = []
  const files = await read(
    (name, script) => runLocally(script).slice(0, name === 'cp-2' ? 60 : undefined),
    events,
  )

  expect(Object.keys(files)).toEqual(
    ['lb-1', 'lb-2', 'cp-1', 'cp-3'].map((name) => `machines/${name}.tar.gz`),
  )
  expect(
    execFileSync('tar', ['-xzO', file.slice(1)], {
      input: files['machines/cp-1.tar.gz'],
      encoding: 'utf8',
    }),
  ).toBe('secret')
  expect(events).toMatchObject([
    { level: 'warning', text: expect.stringContaining('lacks the files of cp-2') },
  ])
})

it('refuses a backup without the keys of any control plane', async () => {
  const respond = (name: string, script: string): string => {
    if (name.startsWith('cp-')) throw new Error('no route')
    return runLocally(script)
  }

  await expect(read(respond)).rejects.toMatchObject({ problem: { code: 'Q8402' } })
})
