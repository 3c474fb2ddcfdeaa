import { expect, it } from 'vitest'
import { withWorkerSmokeTest } from '../../../src/steps/smoke-test/binaries.js'
import { binarySmokeTestPath as path } from '../../../src/steps/smoke-test/record.js'
import { ModelCluster } from '../../drain/support/model.js'

/** Returns a function that tests a node whose application is down, as a new command each time. */
const createTest = (unreadyStatus = {}) => {
  const model = new ModelCluster()
  model.addNode('w-1')
  model.run('web', { replicas: 1, kind: 'ReplicaSet', unreadyStatus }, ['w-1'])
  model.pods.get('web-1').readyAtMs = Number.POSITIVE_INFINITY
  let record = JSON.stringify({
    applications: [{ name: 'ReplicaSet default/web', readyHere: 1, ready: 1 }],
  })

  return (ageMinutes: number) => {
    const machine = {
      read: async () => record,
      write: async ([{ content }]) => {
        record = content
      },
      sh: async (script) => ({ stdout: ageMinutes > Number(script.split('+')[1]) ? path : '' }),
    }
    const ctx = {
      ...model.access,
      fleet: { machine: () => machine },
      facts: async () => ({ files: { [path]: '' } }),
      emit: () => {},
      invalidateCache: () => {},
    }

    return withWorkerSmokeTest({ run: async () => {} }).run(ctx, 'w-1')
  }
}

it('an interrupted test expires after an hour', async () => {
  await expect(createTest()(61)).resolves.toBeUndefined()
})

it.each(['Running', 'Pending'])('a test that failed on a %s pod lasts a day', async (phase) => {
  const runAfter = createTest({ phase })

  await expect(runAfter(0)).rejects.toThrow('default/web')
  await expect(runAfter(23 * 60)).rejects.toThrow('default/web')
  await expect(runAfter(25 * 60)).resolves.toBeUndefined()
})
