import { expect, it } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { monitoringFiles } from '../../../../src/features/metrics/monitoring/files.js'
import type { Cluster } from '../../../../src/model/cluster.js'
import { demo } from '../../../demo.js'

const token = 'the-secret-token'

const filesOf = (changes: Partial<Cluster>) =>
  monitoringFiles(
    { ...demo, metrics: { enabled: true }, ...changes },
    { runbookUrl: 'https://docs.example', login: { token, ca: 'ca' } },
  )

const documents = (changes: Partial<Cluster>, name: string) =>
  parseAllDocuments(filesOf(changes).find((file) => file.name === name)?.content ?? '', {
    version: '1.1',
  }).map((document) => document.toJS())

it('only one file has the token, and only its owner can read it', () => {
  const secret = filesOf({}).filter(({ content }) => content.includes(token))
  expect(secret).toMatchObject([{ name: 'quorate-demo.token', mode: 0o600 }])
})

it('there is no job and no ServiceMonitor for a program that the cluster lacks', () => {
  const nginx = { balancer: 'nginx-keepalived' } as const
  const jobs = ['quorate-apiserver', 'quorate-etcd', 'quorate-machine']
  expect(documents(nginx, 'prometheus.yml')[0].scrape_configs).toMatchObject(
    jobs.map((job) => ({ job_name: `${job}-demo` })),
  )

  const monitors = documents(nginx, 'quorate-kube-prometheus.yaml').filter(
    ({ kind }) => kind === 'ServiceMonitor',
  )
  expect(monitors.map(({ metadata }) => metadata.name)).toEqual(jobs)
})

it('a zone stays text for a reader of YAML 1.1', () => {
  const [config] = documents(
    { machines: demo.machines.map((machine) => ({ ...machine, zone: 'no' })) },
    'prometheus.yml',
  )

  expect(config.scrape_configs[0].static_configs[0].labels.zone).toBe('no')
})
