import { type FieldPath, type Finding, pathText, wrong } from '../../../config/finding.js'
import { components, programOfComponent } from '../../../render/part.js'
import { hideSecrets } from '../../../steps/edits/hide-secrets.js'
import type { RunProgram, Validator } from './validator.js'

const complaintPatterns = [
  /^Error: (.*)/m,
  /"command failed" err="(.*)"$/m,
  /^((?:flag provided but not defined|invalid (?:boolean )?value).*)/m,
]

/** With --version, a program parses its flags and feature gates, and ends. */
const complaintOf = async (
  run: RunProgram,
  program: string,
  flags: readonly [string, string][],
): Promise<string | undefined> => {
  const result = await run(program, [
    ...flags.map(([name, value]) => `--${name}=${value}`),
    '--version=true',
  ])
  if (!result || result.exit === 0) return undefined

  return complaintPatterns.map((pattern) => pattern.exec(result.stderr)?.[1]).find(Boolean)
}

const rejected = async (
  run: RunProgram,
  program: string,
  at: FieldPath,
  given: Record<string, string> = {},
): Promise<Finding[]> => {
  // The kubelet replaces $(NAME).
  const flags = Object.entries(given).filter(([, value]) => !value.includes('$('))
  const ofAll = flags.length > 0 && (await complaintOf(run, program, flags))
  if (!ofAll) return []

  const finding = (path: FieldPath, complaint: string): Finding => ({
    ...wrong('component-flag-rejected', path, {
      program,
      complaint: hideSecrets(complaint).join(' '),
      field: pathText(path),
    }),
    atKey: true,
  })

  // A program names only its first complaint.
  const found: Finding[] = []
  for (const flag of flags) {
    const complaint = flags.length === 1 ? ofAll : await complaintOf(run, program, [flag])
    if (complaint) found.push(finding([...at, flag[0]], complaint))
  }

  return found.length > 0 ? found : [finding(at, ofAll)]
}

/** The flags of the control plane and of etcd that their programs reject. */
export const validateComponentFlags: Validator = async ({ extraArgs, etcd }, run) => {
  const found = await Promise.all([
    ...components.map((component) =>
      rejected(
        run,
        programOfComponent[component],
        ['spec', 'controlPlane', 'extraArgs', component],
        extraArgs?.[component],
      ),
    ),
    rejected(run, 'etcd', ['spec', 'etcd', 'extraArgs'], etcd.extraArgs),
  ])

  return found.flat()
}
