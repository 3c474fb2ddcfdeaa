// Validates the `extraArgs` in the cluster file before any machine changes, by passing them to the
// real control plane and etcd binaries.

import { errorAt, type FieldPath, type Finding, formatConfigPath } from '../../../config/finding.js'
import { binaryByComponent, components } from '../../../render/part.js'
import { hideSecrets } from '../../../steps/edits/hide-secrets.js'
import type { RunBundleBinary, Validator } from './validator.js'

const errorPatterns = [
  /^Error: (.*)/m,
  /"command failed" err="(.*)"$/m,
  /^((?:flag provided but not defined|invalid (?:boolean )?value).*)/m,
]

/**
 * Returns the binary's error message, if it rejects the flags. With --version, it parses its flags
 * and feature gates, and exits without starting.
 */
const findFlagError = async (
  run: RunBundleBinary,
  binary: string,
  flags: readonly [string, string][],
): Promise<string | undefined> => {
  const args = flags.map(([name, value]) => `--${name}=${value}`)
  const result = await run(binary, [...args, '--version=true'])
  if (!result || result.exit === 0) return undefined

  return errorPatterns.map((pattern) => pattern.exec(result.stderr)?.[1]).find(Boolean)
}

const findRejectedFlags = async (
  run: RunBundleBinary,
  binary: string,
  fieldPath: FieldPath,
  extraArgs: Record<string, string> = {},
): Promise<Finding[]> => {
  // Values with $(NAME) cannot be tested here, because the kubelet expands them.
  const flags = Object.entries(extraArgs).filter(([, value]) => !value.includes('$('))
  if (flags.length === 0) return []

  const firstError = await findFlagError(run, binary, flags)
  if (!firstError) return []

  const toFinding = (path: FieldPath, errorMessage: string): Finding => ({
    ...errorAt('component-flag-rejected', path, {
      program: binary,
      complaint: hideSecrets(errorMessage).join(' '),
      field: formatConfigPath(path),
    }),
    // Point to the flag's name in the cluster file, not to its value.
    atKey: true,
  })

  // A component reports only its first error, so test each flag separately.
  const findings: Finding[] = []
  for (const flag of flags) {
    const errorMessage = flags.length === 1 ? firstError : await findFlagError(run, binary, [flag])
    if (errorMessage) findings.push(toFinding([...fieldPath, flag[0]], errorMessage))
  }

  // If each flag is valid alone, their combination is not, so report the whole field.
  return findings.length > 0 ? findings : [toFinding(fieldPath, firstError)]
}

/** Finds the `extraArgs` that the control plane components or etcd reject. */
export const validateComponentFlags: Validator = async ({ extraArgs, etcd }, run) => {
  const findings = await Promise.all([
    ...components.map((component) =>
      findRejectedFlags(
        run,
        binaryByComponent[component],
        ['spec', 'controlPlane', 'extraArgs', component],
        extraArgs?.[component],
      ),
    ),
    findRejectedFlags(run, 'etcd', ['spec', 'etcd', 'extraArgs'], etcd.extraArgs),
  ])

  return findings.flat()
}
