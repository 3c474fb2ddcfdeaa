// Several operators apply their own copies of manifests and charts to one cluster.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeEach, describe, expect, it, vi } from 'vitest'
import { buildRecordSecret } from '../../../src/client/kubernetes-record.js'
import { addonRecord } from '../../../src/features/addons/observe.js'
import { contributeAddons, recordAddonOutcome } from '../../../src/features/addons/operate/scope.js'
import { addonLabel } from '../../../src/features/addons/render/built-in.js'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { demo } from '../../support/demo.js'
import { catchProblem, createAddonContext, objects } from './support/addons.js'

const { configMap, secret } = objects
const root = mkdtempSync(join(tmpdir(), 'quorate-outdated-'))
afterAll(() => rmSync(root, { recursive: true }))

const secrets = new Map()
beforeEach(() => secrets.clear())

const client = {
  find: async (path) => secrets.get(path.split('/').at(-1)),
  apply: async (object) => secrets.set(object.metadata.name, object),
}

const web = (image = 'web:1', replicas = 2) => ({
  ...objects.deployment,
  spec: { replicas, template: { spec: { containers: [{ name: 'web', image }] } } },
})

const chart = (fields) => ({
  name: 'shop',
  chart: 'oci://example.com/shop',
  version: '1.0.0',
  ...fields,
})

const newState = () => {
  const state = getStateDir(demo.name, 'hosts', mkdtempSync(join(root, 'state')))
  mkdirSync(state.dir, { recursive: true })
  return state
}

/** One copy of the files on a computer. Its functions take objects and charts. */
const checkout = (state = newState()) => {
  const directory = mkdtempSync(join(root, 'files'))
  const options = { addons: 'all', directory }

  const open = (entries, overwrite = false) => {
    const path = join(directory, 'objects.yaml')
    const documents = entries.filter(({ kind }) => kind).map((object) => JSON.stringify(object))
    writeFileSync(path, `# Objects\n${documents.join('\n---\n')}`)

    const addons = { manifests: [path], charts: entries.filter(({ kind }) => !kind) }
    const ctx = createAddonContext({ client }, addons, { overwrite })
    return { cluster: ctx.cluster, state, ctx }
  }

  /** Returns the names in the refusal, or undefined if both steps have run. */
  const run = async (session) => {
    const work = { observe: async () => ({ state: 'todo', reason: '' }), run: vi.fn() }
    const { around } = await contributeAddons(session, options)
    const steps = [around['addons/manifests'](work), around['addons/charts'](work)]

    const { problem } = await steps[0].observe(session.ctx, '')
    if (!problem) {
      await Promise.all(steps.map((step) => step.run(session.ctx, '')))
      return void expect(work.run).toHaveBeenCalledTimes(2)
    }

    // The plan has no refusal if no API server responded at that time.
    for (const step of steps) expect(await catchProblem(step.run(session.ctx, ''))).toEqual(problem)
    expect(work.run).not.toHaveBeenCalled()
    expect(problem.code).toBe(problemCodes['addon-files-outdated'])
    return problem.data.of
  }

  return {
    state,
    apply: async (...entries) => expect(await run(open(entries))).toBeUndefined(),
    refusal: (...entries) => run(open(entries)),
    overwrite: async (...entries) => expect(await run(open(entries, true))).toBeUndefined(),
    applyUnchanged: (...entries) => {
      const results = [{ step: 'addons/manifests', outcome: 'done' }]
      return recordAddonOutcome(open(entries), { ok: true, results }, options)
    },
  }
}

describe('older files are refused', () => {
  const older = [web(), configMap('settings')]
  let ann: ReturnType<typeof checkout>

  beforeEach(async () => {
    ann = checkout()
    await ann.apply(...older)
  })

  it('on another computer, in another directory, and on a new runner', async () => {
    const bob = checkout()
    await bob.applyUnchanged(...older)
    await ann.apply(web('web:2'), configMap('settings'), secret('new'))

    for (const stale of [bob, checkout(ann.state), checkout()]) {
      expect(await stale.refusal(...older)).toBe('Deployment web, Secret login')
    }
  })

  it('also if they have an edit of their own, in the same object', async () => {
    await ann.apply(web('web:2'), configMap('settings'))

    expect(await checkout().refusal(web('web:1', 5), configMap('settings', 'y'))).toBe(
      'Deployment web',
    )
  })

  it('if they would bring back a removed object', async () => {
    await ann.apply(web())
    expect(await checkout().refusal(...older)).toBe('ConfigMap settings')
  })

  it('if a later change has returned to one of their values', async () => {
    await ann.apply(web('web:1', 3), configMap('settings'), configMap('new'))
    await ann.apply(...older, configMap('new'))

    expect(await checkout().refusal(...older)).toBe('ConfigMap new')
  })

  it('if only their Secret is old', async () => {
    await ann.apply(web(), secret('first'))
    await ann.apply(web(), secret('second'))
    await ann.apply(web('web:2'), secret('second'))

    expect(await checkout().refusal(web('web:2'), secret('first'))).toBe('Secret login')
  })

  it('if they have older values of a chart, an older version, or lack it', async () => {
    const withValues = (text, version = '1.0.0') => {
      const path = join(mkdtempSync(join(root, 'values')), 'values.yaml')
      writeFileSync(path, text)
      return [...older, chart({ valuesFiles: [path], version })]
    }

    await ann.apply(...withValues('size: 1'))
    await ann.apply(...withValues('size: 2'))
    expect(await checkout().refusal(...withValues('size: 1\nnew: true'))).toMatch(
      /^Release .*shop$/,
    )

    await ann.apply(...withValues('size: 2', '2.0.0'))
    expect(await checkout().refusal(...withValues('size: 2'))).toMatch(/^Release .*shop$/)
    expect(await checkout().refusal(...older)).toMatch(/^Release .*shop$/)
  })

  it('unless they are a deliberate rollback, which the others then lack', async () => {
    await ann.apply(...older, secret('new'))
    await checkout().overwrite(...older)

    expect(await ann.refusal(...older, secret('new'))).toBe('Secret login')
  })

  it('after the first change of a cluster without a history', async () => {
    const withLabel = (object) => ({
      ...object,
      metadata: { ...object.metadata, labels: { [addonLabel]: 'manifests' } },
    })
    secrets.clear()
    await client.apply(buildRecordSecret(addonRecord('manifests'), older.map(withLabel)))

    await checkout().apply(...older, secret('new'))
    expect(await checkout().refusal(...older)).toBe('Secret login')
  })
})

describe('it is allowed that', () => {
  it('one operator undoes their own changes', async () => {
    const ann = checkout()
    await ann.apply(web(), secret('first'))
    await ann.apply(web('web:2'), secret('second'), configMap('new'))
    await ann.apply(web(), secret('first'))
    await ann.apply()
  })

  it("two operators get each other's edits, and change or remove them", async () => {
    const [ann, bob] = [checkout(), checkout()]
    await ann.apply(web(), configMap('old'))
    await bob.apply(web('web:2'), configMap('old'), configMap('bob'))
    await ann.apply(web('web:3'), configMap('bob'))
    await bob.apply(web('web:3'))

    await ann.apply(web('web:3'), configMap('ann'))
    await bob.applyUnchanged(web('web:3'), configMap('ann'))
    await bob.apply(web('web:3'))
  })

  it('each change comes from a new runner', async () => {
    await checkout().apply(web(), configMap('old'), secret('first'))
    await checkout().apply(web('web:2', 3), configMap('old'), secret('second'), chart())
    await checkout().apply(web('web:3', 3), secret('second'), chart(), configMap('new'))
    await checkout().apply(web('web:3', 2), secret('second'), configMap('new'))
    await checkout().apply(web('web:3', 2), secret('third'))
  })

  it('the secret of a chart is missing, which its own step reports', async () => {
    const withSecret = chart({ secretValues: { password: { env: 'SHOP_PASSWORD' } } })
    vi.stubEnv('SHOP_PASSWORD', 'first')
    await checkout().apply(web(), withSecret)
    vi.unstubAllEnvs()

    await checkout().apply(web('web:2'), withSecret)
  })
})
