import { execFile, spawn } from 'node:child_process'
import { existsSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { parse, stringify } from 'yaml'
import type { Rules } from '../../../../../src/features/metrics/monitoring/rules.js'
import { killChildProcess } from '../../../../support/kill-child.js'

export interface Notification {
  status: 'firing' | 'resolved'
  labels: Record<string, string>
  annotations: Record<string, string>
}

const read = (file: string): string => (existsSync(file) ? readFileSync(file, 'utf8') : '')

const write = (file: string, value: object): void =>
  writeFileSync(file, stringify(value, { version: '1.1' }))

/** Prints each alert that Alertmanager sends, as one line. */
const receiver = `require('node:http').createServer(async (request, response) => {
  for (const alert of (await require('node:stream/consumers').json(request)).alerts) console.log(JSON.stringify(alert))
  response.end()
}).listen(9099, '127.0.0.1')`

/**
 * Prometheus, Alertmanager and a webhook receiver, on the loopback of a lab's network. `dir`
 * has the files of `quorate metrics config`. Only the intervals are changed. Beside the unchanged
 * rules, a copy of each alert fires after `shortFor` and has the label copy=short.
 */
export const startMonitoring = (namespace: string, dir: string, shortFor: string) => {
  const nsenterArgs = [`--net=/run/netns/${namespace}`, '--']
  const config = parse(read(join(dir, 'prometheus.yml')))
  const copies = (parse(read(join(dir, 'quorate-rules.yml'))) as Rules).groups
    .flatMap(({ rules }) => rules)
    .flatMap((rule) =>
      'alert' in rule
        ? [{ ...rule, for: shortFor, labels: { ...rule.labels, copy: 'short' } }]
        : [],
    )

  write(join(dir, 'short.yml'), { groups: [{ name: 'short', rules: copies }] })
  const global = { scrape_interval: '4s', evaluation_interval: '2s' }
  write(join(dir, 'test.yml'), {
    ...config,
    global,
    rule_files: [...config.rule_files, 'short.yml'],
  })

  write(join(dir, 'alertmanager.yml'), {
    route: { receiver: 'test', group_by: ['...'], group_wait: '0s', group_interval: '1s' },
    receivers: [{ name: 'test', webhook_configs: [{ url: 'http://127.0.0.1:9099/' }] }],
  })

  const start = (log: string, ...command: string[]) => {
    const output = openSync(join(dir, log), 'w')
    return spawn('nsenter', [...nsenterArgs, ...command], {
      cwd: dir,
      stdio: ['ignore', output, output],
    })
  }

  const listen = (port: number): string => `--web.listen-address=127.0.0.1:${port}`
  const noClustering = '--cluster.listen-address='
  const children = [
    start('received', process.execPath, '-e', receiver),
    start(
      'alertmanager.log',
      'prometheus-alertmanager',
      '--config.file=alertmanager.yml',
      '--storage.path=alerts',
      listen(9093),
      noClustering,
    ),
    start(
      'prometheus.log',
      'prometheus',
      '--config.file=test.yml',
      '--storage.tsdb.path=data',
      listen(9090),
    ),
  ]

  const get = async (path: string, ...args: string[]) => {
    const curl = [
      'curl',
      '-sS',
      '--noproxy',
      '*',
      '--max-time',
      '30',
      '--fail-with-body',
      ...args,
      `http://127.0.0.1:9090/api/v1/${path}`,
    ]

    return JSON.parse((await promisify(execFile)('nsenter', [...nsenterArgs, ...curl])).stdout).data
  }

  return {
    query: async (expr: string): Promise<{ labels: Record<string, string>; value: number }[]> => {
      const { result } = await get('query', '--data-urlencode', `query=${expr}`)
      return result.map((sample: { metric: object; value: [number, string] }) => ({
        labels: sample.metric,
        value: Number(sample.value[1]),
      }))
    },
    received: (): Notification[] =>
      read(join(dir, 'received'))
        .split('\n')
        .slice(0, -1)
        .map((line) => JSON.parse(line)),
    /** The series of a rule that fails keep their last values for five minutes. */
    failedRules: (): string[] =>
      read(join(dir, 'prometheus.log')).match(/Evaluating rule failed.*/g) ?? [],
    stop: () => Promise.all(children.map(killChildProcess)),
  }
}
