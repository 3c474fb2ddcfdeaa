// The parsers outside of doctor, with damaged input: none crashes or hangs, and a refusal has a code.

import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import fc from 'fast-check'
import { expect, it } from 'vitest'
import { parseIniSection } from '../../src/base/ini.js'
import { parseCidr, parsePool } from '../../src/base/ipv4.js'
import { splitPemBlocks } from '../../src/base/pem.js'
import { parseHaproxyBackends } from '../../src/client/haproxy.js'
import { loadCluster } from '../../src/config/load.js'
import { parsePortRange } from '../../src/config/port-range.js'
import { parseProbes } from '../../src/drill/probes/application/probe.js'
import { parseDurationMs } from '../../src/elect/timing.js'
import { parseWalClusterId } from '../../src/etcd/cluster-id.js'
import { parseLeaseRenewTime } from '../../src/etcd/data-copies.js'
import { parseImageName } from '../../src/image/reference.js'
import { filterLog } from '../../src/log-filter/log.js'
import { parseLogin } from '../../src/model/login.js'
import { parseTaint } from '../../src/model/node.js'
import { ProblemError } from '../../src/model/problem.js'
import { damagedText, fuzzSettings, fuzzTimeoutMs, withoutHanging } from '../support/fuzz.js'

const examples = join(import.meta.dirname, '../../examples')
const clusterFiles = readdirSync(examples)
  .filter((name) => name.endsWith('.yaml'))
  .sort()
  .map((name) => readFileSync(join(examples, name), 'utf8').replace(/^\s*#.*\n/gm, ''))

it(
  'a damaged cluster file gives a cluster, or a problem',
  () => {
    fc.assert(
      fc.property(damagedText(clusterFiles), (text) => {
        const { cluster, problems } = withoutHanging(() => loadCluster(text, 'cluster.yaml'))

        if (!cluster) expect(problems).not.toEqual([])
        for (const { code } of problems) expect(code).toMatch(/^Q\d{4}$/)
      }),
      fuzzSettings(300),
    )
  },
  fuzzTimeoutMs,
)

/** What `parse` has thrown, unless that is a refusal with a code. */
const findCrash = (parse: () => unknown) => {
  try {
    withoutHanging(parse)
    return undefined
  } catch (error) {
    return error instanceof ProblemError ? undefined : error
  }
}

const valueParsers = [
  parseCidr,
  parsePool,
  parsePortRange,
  parseImageName,
  parseLogin,
  parseTaint,
  (text) => parseProbes([text]),
  (text) => parseDurationMs(text, '--ttl'),
]

const textParsers = [
  {
    name: 'values of fields and flags',
    samples: [
      ...['10.0.0.0/16', '10.0.0.1-10.0.0.9', '30000-32767', 'root@cp-1:22', '1500ms'],
      `registry.example:5000/team/web:1.2@sha256:${'0'.repeat(64)}`,
      ...['gpu=true:NoSchedule', 'http://web.shop:8080/ready?deep=1', 'tcp://db.shop:5432'],
    ],
    parse: (text) => valueParsers.map((parse) => findCrash(() => parse(text))).find(Boolean),
  },
  {
    name: 'the configuration of AWS',
    samples: ['[default]\nregion = eu-west-1\n\n[ profile backups ]\naws_access_key_id = key \n'],
    parse: (text) => findCrash(() => parseIniSection(text, 'backups')),
  },
  {
    name: 'PEM',
    samples: [
      'text\n-----BEGIN EC PRIVATE KEY-----\nMIIB\n-----END EC PRIVATE KEY-----\n'.repeat(2),
    ],
    parse: (text) => findCrash(() => splitPemBlocks(text)),
  },
  {
    name: 'the statistics of haproxy',
    samples: ['# pxname,svname,status,type,check_code,last_chk,\napi,cp-1,UP,2,200,"a, ""b""",\n'],
    parse: (text) => findCrash(() => parseHaproxyBackends(text)),
  },
  {
    name: 'logs',
    samples: [
      'E0102 03:04:05.678901 12 run.go:72] "command failed" err="[dial tcp 10.0.0.1:2379: refused, EOF]" pod="a/b"',
      '{"level":"warn","ts":"2026-01-02T03:04:05.678Z","caller":"etcdserver/server.go:1","msg":"slow","took":"1s"}',
      '2026-01-02T03:04:05+00:00 cp-1 containerd[7]: level=error msg="pull https://ann:pw@registry.example/v2/"',
      '[ALERT] (7) : config : parsing [/etc/haproxy/haproxy.cfg:3] : unknown keyword',
    ],
    parse: (text) => findCrash(() => filterLog(text)),
  },
]

it.each(textParsers)(
  'reads or refuses $name',
  ({ samples, parse }) => {
    fc.assert(
      fc.property(damagedText(samples), (text) => {
        expect(parse(text)).toBeUndefined()
      }),
      fuzzSettings(300),
    )
  },
  fuzzTimeoutMs,
)

const field = (number: number, content: readonly number[]) => [
  (number << 3) | 2,
  content.length,
  ...content,
]

// Random bytes rarely get past the outer messages, so those are mostly whole.
const bytes = fc.array(fc.oneof(fc.nat(255), fc.constantFrom(0x08, 0x10, 0xff)), { maxLength: 24 })

it(
  'reads a damaged Lease and a damaged write-ahead log of etcd',
  () => {
    fc.assert(
      fc.property(bytes, (inner) => {
        const lease = [...Buffer.from('k8s\0'), ...field(2, field(2, field(4, [0x08, ...inner])))]
        const record = [0x08, 1, ...field(3, inner)]
        const log = [record.length, 0, 0, 0, 0, 0, 0, 0, ...record]

        for (const input of [inner, lease, log].map((list) => Buffer.from(list))) {
          expect(findCrash(() => parseLeaseRenewTime(input))).toBeUndefined()
          expect(findCrash(() => parseWalClusterId(input))).toBeUndefined()
        }
      }),
      fuzzSettings(300),
    )
  },
  fuzzTimeoutMs,
)
