import type { Survey } from '../model/survey.js'
import { type Finding, severityOf } from './finding.js'
import { programs, rules } from './programs.js'
import { openSite, type Unexamined } from './site.js'

export interface Diagnosis {
  findings: Finding[]
  unexamined: Unexamined[]
}

/** Applies all rules to a survey. */
export const examine = (survey: Survey): Diagnosis => {
  const site = openSite(survey)
  for (const program of programs) site.read(program)
  const findings = rules.flatMap((rule) =>
    [...rule.check(site)].map((mistake) => ({ rule: rule.id, severity: severityOf(mistake), ...mistake })),
  )
  return { findings, unexamined: [...site.unexamined] }
}
