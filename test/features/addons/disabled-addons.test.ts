import { mkdirSync } from 'node:fs'
import { expect, it } from 'vitest'
import { getDesiredBundleSpec } from '../../../src/bundle/bundle-spec.js'
import { keepDisabledAddons } from '../../../src/features/addons/operate/disabled-addons.js'
import { writeApplied, writeIntended } from '../../../src/operate/state/applied.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { buildChangeRecord, newStateForEachTest } from '../../operate/support/state-root.js'
import { demo } from '../../support/demo.js'

newStateForEachTest()

const plain = { ...demo, loadBalancer: undefined }
const withStorage = { ...plain, addons: { localStorage: true } }

const keep = async (cluster, { applied, intended }) => {
  const state = getStateDir(demo.name, 'hosts')
  mkdirSync(state.dir, { recursive: true })
  if (applied) await writeApplied(state, buildChangeRecord(applied))
  if (intended) await writeIntended(state, buildChangeRecord(intended, { generation: 2 }))

  const warnings = []
  const fileTarget = { cluster, state, provider: { applyCommand: 'apply' } }
  const { target } = await keepDisabledAddons(fileTarget, cluster, ({ text }) =>
    warnings.push(text),
  )

  return { cluster: target.cluster, parts: getDesiredBundleSpec(target.cluster).optional, warnings }
}

it.each([
  ['local-path', withStorage, {}],
  ['metrics-server', { addons: { metricsServer: true } }, { addons: { metricsServer: false } }],
  ['network-policies', { addons: { networkPolicies: true } }, {}],
  ['metallb', { loadBalancer: { addressPool: ['10.99.0.200/29'] } }, {}],
  ['iptables', { kubeProxy: { config: { mode: 'iptables' } } }, { kubeProxy: { enabled: false } }],
])('the bundle keeps %s while only the file disables it', async (part, enabled, disabled) => {
  const applied = { ...plain, ...enabled }
  const { parts, warnings } = await keep({ ...plain, ...disabled }, { applied })

  expect(parts).toEqual([part])
  expect(warnings).toEqual([expect.stringMatching(/^leaves out .*: spec\..*quorate apply$/)])
})

it('the other edits of the file are applied, also a new add-on', async () => {
  const kubelet = { config: { maxPods: 77 } }
  const file = { ...plain, kubelet, addons: { metricsServer: true } }

  expect((await keep(file, { applied: withStorage })).cluster).toEqual({
    ...file,
    addons: { metricsServer: true, localStorage: true },
  })
})

it.each([
  ['it is still in the file', withStorage, { applied: withStorage }],
  ['an interrupted change may have deleted it', plain, { applied: withStorage, intended: plain }],
  ['the first build is unfinished', plain, { intended: withStorage }],
])('the file counts as it is if %s', async (_, file, records) => {
  const { cluster, warnings } = await keep(file, records)

  expect(cluster).toBe(file)
  expect(warnings).toEqual([])
})
