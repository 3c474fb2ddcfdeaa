import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { renderInitialClusterFile } from '../src/config/init.js'
import { attempt, measure } from './support/command.js'
import { collect, notMeasured, report } from './support/figures.js'
import { withScratch } from './support/scratch.js'
import { readCountSetting } from './support/settings.js'

// Both commands run in turns, so that the load of the computer affects them alike.
const rounds = readCountSetting('QUORATE_BENCH_ROUNDS', 15)

const hosts = {
  'lb-1': ['render/golden/haproxy-fast.golden', 'fixtures/doctor/keepalived/keepalived.conf'],
  'lb-2': ['render/golden/nginx-fast.golden'],
  'cp-1': [
    'render/golden/kubeadm-stacked-lab.golden',
    'fixtures/doctor/etcd/pod.yaml',
    'fixtures/doctor/kubernetes/kube-apiserver.yaml',
    'fixtures/doctor/kubernetes/kubelet.conf',
    'fixtures/doctor/kubernetes/kubelet.service',
  ],
  'etcd-1': ['fixtures/doctor/etcd/etcd.service'],
  'etcd-2': ['fixtures/doctor/etcd/etcd.conf'],
}

const ratio = 'doctor / config validate'
const { values, note } = collect()

await withScratch('doctor', async ({ root }) => {
  const [directory, file] = [join(root, 'hosts'), join(root, 'cluster.yaml')]
  for (const [host, files] of Object.entries(hosts)) {
    mkdirSync(join(directory, host), { recursive: true })
    for (const fixture of files) {
      cpSync(join('test', fixture), join(directory, host, basename(fixture, '.golden')))
    }
  }

  writeFileSync(
    file,
    renderInitialClusterFile({
      name: 'bench',
      controlPlanes: 3,
      workers: 2,
      balancers: 2,
      zones: 0,
    }),
  )

  for (let round = 0; round < rounds; round++) {
    const validate = await measure(['config', 'validate', file])
    const doctor = await attempt(['doctor', directory])
    const isComplete = [0, 4].includes(doctor.exit) && doctor.out.includes('in 10 files')
    if (!isComplete) notMeasured(`doctor did not inspect ten files\n${doctor.out}${doctor.err}`)
    note('config validate', validate.ms / 1000)
    note('doctor', isComplete ? doctor.ms / 1000 : Number.NaN)
    note(ratio, isComplete ? doctor.ms / validate.ms : Number.NaN)
  }
})

report(
  'doctor with a folder of ten files',
  Object.entries(values).map(([name, samples]) =>
    name === ratio
      ? { name, values: samples, unit: 'x', goal: { at: 'most', value: 2 } }
      : { name, values: samples, unit: 's' },
  ),
)
