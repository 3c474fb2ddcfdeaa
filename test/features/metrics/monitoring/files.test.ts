import { expect, it } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { monitoringFiles } from '../../../../src/features/metrics/monitoring/files.js'
import type { Cluster } from '../../../../src/model/cluster.js'
import { demo } from '../../../support/demo.js'

const token = 'the-secret-token'

const renderFiles = (changes: Partial<Cluster>) =>
  monitoringFiles(
    { ...demo, metrics: { enabled: true }, ...changes },
    { runbookUrl: 'https://docs.example', login: { token, ca: 'ca' } },
  )

const parseDocuments = (changes: Partial<Cluster>, name: string) =>
  parseAllDocuments(renderFiles(changes).find((file) => file.name === name)?.content ?? '', {
    version: '1.1',
  }).map((document) => document.toJS())

it('only one file has the token, and only its owner can read it', () => {
  const filesWithToken = renderFiles({}).filter(({ content }) => content.includes(token))
  expect(filesWithToken).toMatchObject([{ name: 'quorate-demo.token', mode: 0o600 }])
})

it('there is no job and no ServiceMonitor for a component that the cluster does not run', () => {
  const nginx = { balancer: 'nginx-keepalived' } as const
  const jobs = ['quorate-apiserver', 'quorate-etcd', 'quorate-machine']
  expect(parseDocuments(nginx, 'prometheus.yml')[0].scrape_configs).toMatchObject(
    jobs.map((job) => ({ job_name: `${job}-demo` })),
  )

  const monitors = parseDocuments(nginx, 'quorate-kube-prometheus.yaml').filter(
    ({ kind }) => kind === 'ServiceMonitor',
  )
  expect(monitors.map(({ metadata }) => metadata.name)).toEqual(jobs)
})

it('a zone stays a string for a YAML 1.1 parser', () => {
  const [config] = parseDocuments(
    { machines: demo.machines.map((machine) => ({ ...machine, zone: 'no' })) },
    'prometheus.yml',
  )

  expect(config.scrape_configs[0].static_configs[0].labels.zone).toBe('no')
})
