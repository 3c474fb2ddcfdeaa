import { codes } from '../../../model/codes.js'
import { problemCodes } from '../../../model/problem-codes.js'
import type { Alert } from './alert.js'
import { exporterAlerts } from './exporter-alerts.js'
import { instanceAlerts, metricsMissing, outageAlerts } from './machine-alerts.js'
import { maintenanceAlerts } from './maintenance-alerts.js'
import { type RecordingRule, recordingRules } from './recording.js'

export interface AlertingRule {
  alert: string
  expr: string
  for: string
  labels: Record<string, string>
  annotations: { summary: string; description: string; runbook_url: string }
}

export interface Rules {
  groups: { name: string; rules: (RecordingRule | AlertingRule)[] }[]
}

const alerts = [
  ...outageAlerts,
  ...instanceAlerts,
  metricsMissing,
  ...maintenanceAlerts,
  ...exporterAlerts,
]

/** The anchor of a heading in docs/reference/codes.md, as GitHub and GitLab generate it. */
const toHeadingAnchor = (code: string): string =>
  `${code} ${codes[code]?.title}`
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-')

const toAlertingRule = (alert: Alert, runbookUrl: string): AlertingRule => {
  const code = problemCodes[alert.problem]
  return {
    alert: alert.name,
    expr: alert.unless ? [`(${alert.when})`, ...alert.unless].join('\nunless ') : alert.when,
    for: alert.for,
    labels: { severity: alert.severity },
    annotations: {
      summary: alert.summary,
      description: `Next: ${alert.command}\nBackground: quorate explain ${code}`,
      runbook_url: `${runbookUrl}#${toHeadingAnchor(code)}`,
    },
  }
}

/**
 * The Prometheus rule file, the same for all clusters. `runbookUrl` is the address of
 * docs/reference/codes.md. There is one group, so each alert sees the series that were recorded in
 * the same evaluation.
 */
export const renderPrometheusRules = (runbookUrl: string): Rules => ({
  groups: [
    {
      name: 'quorate',
      rules: [...recordingRules, ...alerts.map((alert) => toAlertingRule(alert, runbookUrl))],
    },
  ],
})
