import { findNearestWord } from '../base/nearest-word.js'
import { problemError } from '../model/problem.js'
import type { Analyzer, Rule } from './analyzer.js'
import { addressRules } from './endpoint/address-rules.js'
import { kubeVipRules } from './endpoint/kube-vip-rules.js'
import { redundancyRules } from './endpoint/redundancy-rules.js'
import { proxyTrackingRules } from './endpoint/tracking-rules.js'
import { etcdAnalyzer } from './etcd/rules.js'
import { haproxyAnalyzer } from './haproxy/analyzer.js'
import { keepalivedAnalyzer } from './keepalived/analyzer.js'
import { kubernetesAnalyzer } from './kubernetes/analyzer.js'
import { certificatesAnalyzer } from './kubernetes/certificates.js'
import { liveRules } from './live/rules.js'
import { nginxAnalyzer } from './nginx/analyzer.js'
import { pacemakerAnalyzer } from './pacemaker/analyzer.js'
import { corosyncAnalyzer } from './pacemaker/corosync-rules.js'
import { matchesRule } from './silence.js'
import { systemdAnalyzer } from './systemd/rules.js'

/** One analyzer for each component whose files doctor reads. */
export const analyzers: readonly Analyzer[] = [
  haproxyAnalyzer,
  nginxAnalyzer,
  keepalivedAnalyzer,
  corosyncAnalyzer,
  pacemakerAnalyzer,
  etcdAnalyzer,
  kubernetesAnalyzer,
  certificatesAnalyzer,
  systemdAnalyzer,
]

/**
 * All rules: those in the directory of each component, those of endpoint/, which compare several
 * components, and those of live/, which need a running cluster instead of a file.
 */
export const rules: readonly Rule[] = [
  ...analyzers.flatMap((analyzer) => analyzer.rules),
  ...addressRules,
  ...redundancyRules,
  ...kubeVipRules,
  ...proxyTrackingRules,
  ...liveRules,
]

/** The rules that `RULE` or `COMPONENT/*` names. Throws if there is none. */
export const findRules = (pattern: string): Rule[] => {
  const matches = rules.filter(({ id }) => matchesRule(pattern, id))
  if (matches.length > 0) return matches

  const suggestion = findNearestWord(
    pattern,
    rules.map(({ id }) => id),
  )

  throw problemError('unknown-doctor-rule', {
    rule: pattern,
    guess: suggestion ? `did you mean ${suggestion}? ` : '',
  })
}
