import { isSupported, knownVersions, supportedVersions } from '../config/versions.js'
import { problemError } from '../model/problem.js'
import type { ArgumentSpec } from './command.js'

export const versionArgument: ArgumentSpec = {
  name: 'version',
  about: `Kubernetes version, ${supportedVersions}. Pinned`,
  choices: knownVersions,
  open: true,
}

/** Parses a version from the command line, with or without its v. Throws version-not-in-bundle. */
export const parseVersionArgument = (text: unknown): string | undefined => {
  if (text === undefined) return undefined

  const version = String(text).replace(/^V?(?=\d)/, 'v')
  if (!isSupported(version)) {
    throw problemError('version-not-in-bundle', { have: supportedVersions, want: String(text) })
  }

  return version
}

export const architectureFlag = {
  flags: '--arch <architecture>',
  about:
    'Architecture of the machines: amd64, arm64. Default: that of this computer on Linux, otherwise amd64',
  choices: ['amd64', 'arm64'],
} as const
