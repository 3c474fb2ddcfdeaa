import { describe, expect, it } from 'vitest'
import { findComponentCauses } from '../../../src/steps/diagnosis/causes.js'
import { selectBlockingFailures, trackFinalFailures } from '../../../src/steps/diagnosis/watch.js'
import { listComponentsToRestart } from '../../../src/steps/restart-failed.js'
import { crashingPod, crashingService, lines, runningService, toFacts } from './support/outputs.js'

const kubelet = runningService('kubelet')

/** Polls every 12 s, and returns for each poll whether a failure is final. */
const track = (...polls) => {
  let nowMs = 0
  const isFinal = trackFinalFailures({ nowMs: () => nowMs })

  return polls.map((sections) => {
    nowMs += 12_000
    const facts = toFacts('cp-1', ...sections)
    return facts.components.some((component) => isFinal(facts, component))
  })
}

describe('a failure', () => {
  it.each([
    ['a static pod repeats its fatal line', [kubelet, crashingPod('etcd', lines.database)]],
    ['it runs for a moment', [kubelet, crashingPod('etcd', lines.database), 'process 7 S 1']],
    ['a service does', [crashingService('kubelet', lines.checkpoint)]],
    [
      'the service is active for a moment',
      [crashingService('kubelet', lines.checkpoint), 'process 7 S 1'],
    ],
    [
      'the kubelet rejects a manifest',
      [kubelet, `component kube-scheduler\nerror ${lines.manifest}`],
    ],
  ])('is final after a while if %s', (_, sections) => {
    expect(track(sections, sections)).toEqual([false, true])
  })

  it.each([
    ['the component waits for another one', [kubelet, crashingPod('kube-apiserver', lines.noEtcd)]],
    ['its exits are from before the wait', [kubelet, crashingPod('etcd', lines.noSpace, 200)]],
    [
      'a restarted kubelet has not tried yet',
      [runningService('kubelet', 15), crashingPod('etcd', lines.noSpace, 25)],
    ],
    ['a static pod is slow to start', [kubelet, 'component etcd']],
    ['its probe has killed it', [kubelet, 'component etcd\nrestarts 3\nexit 9999 - error slow']],
    [
      'a unit waits for its turn in a boot',
      ['component kubelet.service\nunit loaded inactive 0 81'],
    ],
    [
      'a service has outlived its last run',
      [crashingService('kubelet', lines.checkpoint), 'process 7 S 5'],
    ],
  ])('is not final if %s', (_, sections) => {
    expect(track(sections, sections, sections)).toEqual([false, false, false])
  })

  it('is not final while its line changes', () => {
    const polls = [lines.port, lines.noSpace].map((line) => [kubelet, crashingPod('etcd', line)])
    expect(track(...polls)).toEqual([false, false])
  })
})

it('ends a wait only if too few machines are left', () => {
  const machines = ['cp-1', 'cp-2', 'cp-3']
  const failures = machines.flatMap((name) =>
    findComponentCauses({
      ...toFacts(name, crashingPod('etcd', lines.crc)),
      changedCredentials: [],
      edits: [],
    }),
  )
  const quorum = { machines, checkId: 'etcd/members', count: 2 }

  expect(selectBlockingFailures(quorum, failures.slice(0, 1))).toEqual([])
  expect(selectBlockingFailures(quorum, failures.slice(0, 2))).toHaveLength(2)
  expect(selectBlockingFailures({ machines, checkId: 'balancer/running' }, failures)).toEqual([])
})

it('restarts a static pod in a long back-off, but not one that is about to start', () => {
  const list = (...sections) =>
    listComponentsToRestart(toFacts('cp-1', ...sections)).map(({ name }) => name)

  expect(list(kubelet, crashingPod('kube-apiserver', lines.noEtcd, 100))).toEqual([
    'kube-apiserver',
  ])
  expect(list(kubelet, crashingPod('kube-apiserver', lines.noEtcd, 2))).toEqual([])
  expect(list(runningService('kubelet', 3), 'component etcd')).toEqual([])
})
