import { runProcess } from '../machine/process.js'

/** Where Debian's packages come from. */
export interface DebianMirror {
  url: string
  /** Whether it has the suites SUITE-updates. */
  hasUpdates: boolean
  security?: string | undefined
}

export const debianServers: DebianMirror = {
  url: 'http://deb.debian.org/debian',
  hasUpdates: true,
  security: 'http://deb.debian.org/debian-security',
}

/** Debian's suites by name. Other distributions and vendors have their own. */
const debianSuitePattern =
  /^(bullseye|bookworm|trixie|forky|duke|sid|oldstable|stable|testing|unstable)(-updates|-security)?$/

/**
 * Finds the Debian mirror in lines of `URL SUITE [LABEL]`. Vendors also call their suites
 * `bookworm`, so a mirror has the label of Debian or, before the first `apt-get update`, a suite
 * with updates.
 */
export const findDebianMirror = (targets: string): DebianMirror | undefined => {
  const debianTargets = targets
    .split('\n')
    .map((line) => line.split(' '))
    .map(([url = '', suite = '', label]) => ({ url: url.replace(/\/$/, ''), suite, label }))
    .filter(({ suite }) => debianSuitePattern.test(suite))

  const updates = debianTargets.find(({ suite }) => suite.endsWith('-updates'))
  const url = (debianTargets.find(({ label }) => label === 'Debian') ?? updates)?.url
  if (url === undefined || url.startsWith('cdrom:')) return undefined

  return {
    url,
    hasUpdates: updates?.url === url,
    security: debianTargets.find(({ suite }) => suite.endsWith('-security'))?.url,
  }
}

const query = async (...argv: [string, ...string[]]): Promise<string> =>
  (await runProcess(argv, { timeoutMs: 30_000, allowFailure: true })).stdout

/**
 * The mirrors to try: QUORATE_DEBIAN_MIRROR alone, or that of this computer and then Debian's,
 * because a mirror may have only one suite.
 */
export const listDebianMirrors = async (): Promise<DebianMirror[]> => {
  const configuredUrl = process.env.QUORATE_DEBIAN_MIRROR
  if (configuredUrl) return [{ url: configuredUrl, hasUpdates: false }]

  const format = ['--format', '$(REPO_URI) $(RELEASE) $(LABEL)']
  const localMirror = findDebianMirror(
    (await query('apt-get', 'indextargets', ...format)) +
      (await query('apt-get', 'indextargets', '--no-release-info', ...format)),
  )

  return localMirror && localMirror.url !== debianServers.url
    ? [localMirror, debianServers]
    : [debianServers]
}

/**
 * Reads the local apt's download settings: proxies, CAs and credentials. Hooks are left out,
 * because they would change this computer.
 */
export const readAptSettings = async (): Promise<string> => {
  const localSettings = (await query('apt-config', 'dump'))
    .split('\n')
    .filter((line) => /^Acquire::(https?::|Check-|Retries|ForceIPv)/i.test(line))

  return [
    ...localSettings,
    'Dir::Etc::netrc "/etc/apt/auth.conf";',
    'Dir::Etc::netrcparts "/etc/apt/auth.conf.d";',
    '',
  ].join('\n')
}

/** The lines of sources.list for a suite. */
export const renderSourcesList = (
  { url, hasUpdates, security }: DebianMirror,
  suite: string,
  options = '',
): string =>
  [
    [url, suite],
    ...(hasUpdates ? [[url, `${suite}-updates`]] : []),
    ...(security ? [[security, `${suite}-security`]] : []),
  ]
    .map(([repositoryUrl, name]) => `deb ${options}${repositoryUrl} ${name} main\n`)
    .join('')
