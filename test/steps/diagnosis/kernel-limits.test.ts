// The lines are put together from the error formats in the sources of the kubelet, cAdvisor,
// kube-proxy, containerd, fsnotify, runc and Go.

import { beforeEach, expect, it } from 'vitest'
import { hintContext } from '../../../src/model/hint-context.js'
import { problem } from '../../../src/model/problem.js'
import { parseLogLine } from '../../../src/observe/components/log-line.js'
import { explainFailedChecks } from '../../../src/steps/diagnosis/explain.js'
import { createEditedCluster } from './support/edited-cluster.js'
import { crashingPod, crashingService, lines } from './support/outputs.js'

const noSpace = 'no space left on device'
const cadvisor = 'E1231 12:17:40.649313 1320 kubelet.go:1833] "Failed to start cAdvisor"'
const noWatches = `${cadvisor} err="inotify_add_watch /sys/fs/cgroup/kubepods.slice: ${noSpace}"`
const runc = 'runc create failed: unable to start container process:'

const explain = async (facts, options = {}) => {
  const ctx = createEditedCluster({ 'cp-1': { facts } }, options)
  const failure = {
    id: 'machines/components',
    verdict: 'False',
    machines: ['cp-1'],
    problem: problem('component-failing'),
  }

  const [result] = await explainFailedChecks(ctx, [failure])
  return result.problem.diagnosis
}

beforeEach(() => {
  Object.assign(hintContext, { place: 'hosts', file: 'prod.yaml' })
})

it.each([
  ['inotify watches', noWatches],
  ['inotify watches', `error="failed to watch cni conf dir /etc/cni/net.d: ${noSpace}"`],
  ['inotify watches', `error adding watch for file /etc/kubernetes/pki/ca.crt: ${noSpace}`],
  ['inotify instances', `${cadvisor} err="inotify_init: too many open files"`],
  ['inotify instances', 'error="failed to create fsnotify watcher: too many open files"'],
  ['inotify instances', '"command failed" err="failed complete: too many open files"'],
  [
    'kernel keyrings',
    `${runc} unable to join session keyring: unable to create session key: disk quota exceeded`,
  ],
  [
    'cgroups',
    `${runc} unable to apply cgroup configuration: mkdir /sys/fs/cgroup/kubepods/a: ${noSpace}`,
  ],
  ['mounts', `${runc} error mounting "proc" to rootfs at "/proc": ${noSpace}`],
  ['namespaces', 'failed to unshare remaining namespaces: No space left on device'],
  ['file handles', 'open /var/lib/etcd/member/snap/db: too many open files in system'],
  ['file descriptors', 'accept tcp 10.99.0.21:2379: accept4: too many open files'],
  ['processes', 'fatal error: newosproc'],
])('recognises that there are no %s left', (resource, line) => {
  expect(parseLogLine(line, new Set())).toMatchObject({ topic: 'limit', limit: { resource } })
})

it.each([
  lines.noSpace,
  `failed to create cni conf dir=/etc/cni/net.d for watch: mkdir /etc/cni/net.d: ${noSpace}`,
  `failed to mount /run/a: write /var/lib/containerd/a: ${noSpace}`,
  'write /var/lib/kubelet/cpu_manager_state: disk quota exceeded',
])('still recognises a full disk in %s', (line) => {
  expect(parseLogLine(line, new Set()).topic).toBe('space')
})

it('raises the limit for good, and does not blame a disk that has little space', async () => {
  const { causes, hint } = await explain([
    crashingService('kubelet', noWatches),
    'disk /var/lib/kubelet 4096 9000 900000 5 9',
  ])

  expect(causes[0].text).toBe('kubelet keeps exiting, and it has run out of inotify watches')
  expect(causes[0].log).toContain(noSpace)
  expect(hint).toMatch(
    /^quorate ssh .* cp-1 -- .*sysctl -w fs.inotify.max_user_watches=.* > \/etc\/sysctl.d\/.* && quorate apply prod.yaml$/,
  )
})

it('raises the limit of a lab on the computer, whose kernel it uses', async () => {
  const { hint } = await explain([crashingService('kubelet', noWatches)], { isLab: true })
  expect(hint).toMatch(/^on this computer, run as root: sysctl -w fs.inotify.max_user_watches=/)
})

it('does not replace the data of an etcd that cannot create a thread', async () => {
  const { hint } = await explain([crashingPod('etcd', 'fatal error: newosproc')])
  expect(hint).toMatch(/^on cp-1, end processes/)
})
