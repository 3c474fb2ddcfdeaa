import { withCorrections } from '../../../../bench/consequences/corrected.js'
import { diagnoseDiscovery } from '../../../../src/doctor/diagnose.js'
import type { Finding } from '../../../../src/doctor/finding.js'

/**
 * The parts of a keepalived.conf. Of a repeated keyword the last one counts, so a line is changed
 * by adding it.
 */
export interface KeepalivedParts {
  globals?: readonly string[]
  /** Undefined: there is no script. */
  script?: readonly string[] | undefined
  instance?: readonly string[]
  tracks?: boolean
}

export const requestScript =
  'script "/usr/bin/curl -sk -o /dev/null --max-time 1 https://127.0.0.1:6443/livez"'

export const processScript = 'script "/usr/bin/pgrep -x haproxy"'
export const validKeepalivedParts: KeepalivedParts = {
  script: [requestScript, 'interval 2', 'fall 2'],
}

const block = (head: string, lines: readonly string[]): string[] => [
  `${head} {`,
  ...lines.map((line) => `  ${line}`),
  '}',
]

export const keepalivedConf = (
  { globals = [], script, instance = [], tracks = script !== undefined }: KeepalivedParts,
  priority = 101,
): string =>
  [
    ...block('global_defs', ['enable_script_security', 'script_user root', ...globals]),
    ...(script ? block('vrrp_script proxy', script) : []),
    ...block('vrrp_instance kube', [
      'interface host0',
      'virtual_router_id 51',
      `priority ${priority}`,
      ...block('virtual_ipaddress', ['10.99.0.10/24']),
      ...(tracks ? block('track_script', ['proxy']) : []),
      ...instance,
    ]),
    '',
  ].join('\n')

/**
 * The keepalived findings for these files, which are keyed by host and path.
 * `keepalived/takes-back` is left out, because all the files preempt and that rule has its own
 * tests.
 */
export const listKeepalivedFindings = (hosts: Record<string, Record<string, string>>): Finding[] =>
  diagnoseDiscovery({
    hosts: Object.entries(hosts).map(([name, files]) => ({
      name,
      files: Object.entries(files).map(([path, text]) => ({ path, text })),
    })),
    unexamined: [],
  }).findings.filter(
    ({ rule }) => rule.startsWith('keepalived/') && rule !== 'keepalived/takes-back',
  )

/** `holder`: lines that only lb-1 has. */
export interface KeepalivedCase {
  rule: string
  parts: KeepalivedParts
  holder?: readonly string[]
  /** '' if the mistake needs no failure. */
  fault: string
}

export const buildConfigPair = (
  parts: KeepalivedParts,
  holder: readonly string[] = [],
): [string, string] => [
  keepalivedConf({ ...parts, instance: [...holder, ...(parts.instance ?? [])] }),
  keepalivedConf(parts, 100),
]

export const diagnosePair = ([first, second]: readonly [string, string]): Finding[] =>
  listKeepalivedFindings({
    'lb-1': { 'lb-1/keepalived.conf': first },
    'lb-2': { 'lb-2/keepalived.conf': second },
  })

/** Both files with all their corrections, and with the port that the user has to fill in. */
export const correctPair = (
  pair: readonly [string, string],
  order = (findings: Finding[]) => findings,
): [string, string] => {
  const listCorrections = (host: string) =>
    order(diagnosePair(pair)).flatMap((finding) =>
      finding.host === host ? [finding.correction] : [],
    )

  const correct = (text: string, host: string): string =>
    withCorrections(text, ...listCorrections(host)).replaceAll(':PORT/', ':6443/')

  return [correct(pair[0], 'lb-1'), correct(pair[1], 'lb-2')]
}

/** One mistake each. bench/consequences/keepalived.ts runs them with the real keepalived. */
export const cases: readonly KeepalivedCase[] = [
  {
    rule: 'slow-detection',
    parts: { script: [requestScript, 'interval 3', 'fall 10', 'weight -2'] },
    fault: 'proxy-stop',
  },
  {
    rule: 'slow-detection',
    parts: { script: [requestScript.replace(' --max-time 1', ''), 'interval 3', 'fall 4'] },
    fault: 'proxy-freeze',
  },
  {
    rule: 'owner-priority',
    parts: { script: [requestScript, 'interval 2', 'weight -2'] },
    holder: ['priority 255'],
    fault: 'proxy-stop',
  },
  {
    rule: 'process-check',
    parts: { script: [processScript, 'interval 2', 'weight 2'] },
    fault: 'proxy-freeze',
  },
  { rule: 'no-tracking', parts: {}, fault: 'proxy-stop' },
  {
    rule: 'slow-advert',
    parts: { ...validKeepalivedParts, instance: ['advert_int 5'] },
    fault: 'holder-power',
  },
  {
    rule: 'weight-too-small',
    parts: { script: [requestScript, 'interval 2', 'weight -1'] },
    fault: 'proxy-stop',
  },
  {
    rule: 'nopreempt-weight',
    parts: { script: [requestScript, 'interval 2', 'weight -20'], instance: ['nopreempt'] },
    fault: 'proxy-stop',
  },
  {
    rule: 'drops-traffic',
    parts: { ...validKeepalivedParts, globals: ['vrrp_strict'] },
    fault: '',
  },
]
