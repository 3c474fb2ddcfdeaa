// The stages of the tests in their order, and the sets that the npm scripts run.
import { projectOf } from './projects.mjs'

/** These tests upgrade from the previous minor version, which has to be compiled. */
const upgradeFiles = [
  'hosted',
  'in-use-upgrade',
  'metrics',
  'settings',
  'under-load',
  'unfinished-upgrade',
].map((name) => `test/changes/${name}.test.ts`)

const operatorsFile = 'test/years/second-operator.test.ts'

/** Debian packages that tests use on this computer. quorate installs those that it needs itself. */
const tools = [
  ...[
    'chromium',
    'zsh',
    'fish',
    'python3',
    'git',
    'curl',
    'openssl',
    'perl',
    'procps',
    'bsdutils',
    'iproute2',
    'nftables',
    'systemd',
  ],
  ...[
    'openssh-client',
    'openssh-server',
    'haproxy',
    'skopeo',
    'podman',
    'docker-registry',
    'tinyproxy-bin',
    'apache2-utils',
    'age',
  ],
  ...[
    'nginx',
    'libnginx-mod-stream',
    'prometheus',
    'prometheus-alertmanager',
    'patch',
    'python3-jsonschema',
    'ansible-core',
    'libarchive-tools',
    'dnf',
    'createrepo-c',
    'rpm',
    'shfmt',
  ],
]

const inProjects =
  (...projects) =>
  (file) =>
    projects.includes(projectOf(file))

const prepareCommand = (...args) => ['node', 'scripts/runner/prepare-main.mjs', ...args]

/**
 * A stage runs a `command`, which counts as one test, or the test files that it `owns`.
 * - The files of a stage on `machines` run one after the other. So do those of a stage with
 *   `alone`, which gives the ledger their times.
 * - `minutes` is the timeout of the command, each project, or each file that runs alone. It allows
 *   for a slow computer.
 * - `needs` names stages that must pass before. They take a second if their work was done earlier.
 * - A stage with `beside` runs at the same time as the next. One with `root` is skipped for other
 *   users.
 * - In a stage with `forbidsSkips`, a skipped test fails, as it does in every stage in CI.
 * - Other stages run even if a stage that is `optional` has not passed.
 */
export const stages = [
  { name: 'build', command: ['scripts/prepare'], minutes: 10 },
  { name: 'lint', command: ['node_modules/.bin/biome', 'check', '.'], minutes: 10, beside: true },
  { name: 'types', command: ['npm', 'run', '--silent', 'types'], minutes: 10 },
  {
    name: 'unit',
    owns: inProjects('unit', 'timed'),
    minutes: 20,
    needs: ['build'],
    forbidsSkips: true,
  },
  {
    name: 'tools',
    command: ['scripts/install-packages', ...tools],
    minutes: 15,
    root: true,
    optional: true,
  },
  {
    name: 'system',
    owns: inProjects('system', 'system-timed'),
    minutes: 20,
    needs: ['build', 'tools'],
  },
  { name: 'guest', command: ['scripts/check-guest'], minutes: 10, beside: true },
  { name: 'package', owns: inProjects('package'), minutes: 20, needs: ['tools'] },
  { name: 'bundle', command: prepareCommand('bundle'), minutes: 60, needs: ['build'] },
  { name: 'real', owns: inProjects('real'), minutes: 20, needs: ['tools', 'bundle'] },
  { name: 'drains', owns: inProjects('drains'), minutes: 30, needs: ['bundle'], alone: true },
  {
    name: 'debian',
    owns: inProjects('debian'),
    minutes: 30,
    needs: ['tools', 'bundle'],
    alone: true,
  },
  {
    name: 'in-use',
    owns: inProjects('in-use'),
    minutes: 35,
    needs: ['tools', 'bundle'],
    machines: true,
  },
  { name: 'lab', owns: inProjects('lab'), minutes: 30, needs: ['tools', 'bundle'], machines: true },
  {
    name: 'changes',
    owns: (file) => inProjects('changes')(file) && !upgradeFiles.includes(file),
    minutes: 40,
    needs: ['tools', 'bundle'],
    machines: true,
  },
  { name: 'old-bundle', command: prepareCommand('old-bundle'), minutes: 60, needs: ['build'] },
  {
    name: 'upgrade',
    owns: (file) => upgradeFiles.includes(file),
    minutes: 40,
    needs: ['tools', 'bundle', 'old-bundle'],
    machines: true,
  },
  { name: 'vm-kernel', command: prepareCommand('vm-kernel'), minutes: 60, root: true },
  {
    name: 'vm',
    owns: inProjects('vm'),
    minutes: 180,
    needs: ['bundle', 'vm-kernel'],
    machines: true,
  },
  {
    name: 'vm-drill',
    owns: inProjects('vm-drill'),
    minutes: 180,
    needs: ['bundle', 'vm-kernel'],
    machines: true,
  },
  {
    name: 'whole-drill',
    owns: inProjects('whole-drill'),
    minutes: 90,
    needs: ['tools', 'bundle'],
    machines: true,
  },
  {
    name: 'years',
    owns: (file) => inProjects('years')(file) && file !== operatorsFile,
    minutes: 90,
    needs: ['bundle'],
    machines: true,
  },
  {
    name: 'operators',
    owns: (file) => file === operatorsFile,
    minutes: 90,
    needs: ['bundle', 'old-bundle'],
    machines: true,
  },
  {
    name: 'known-problems',
    owns: inProjects('known-problems'),
    minutes: 40,
    needs: ['tools', 'bundle'],
    machines: true,
  },
  { name: 's3-server', command: prepareCommand('s3-server'), minutes: 30 },
  { name: 's3', owns: inProjects('s3'), minutes: 10, needs: ['build', 's3-server'], alone: true },
]

/** What `npm test` runs. It needs only Node and git, and installs only Node packages. */
const basic = ['lint', 'types', 'unit']

const integration = ['system', 'guest', 'package', 'real']

/** The files of test/e2e that cover the most for their running time. */
const e2e = ['killed', 'life-on-hosts', 'machine-contract', 'takeover'].map(
  (name) => `test/e2e/${name}.test.ts`,
)

export const sets = {
  basic,
  integration,
  e2e,
  // What .ci/run adds to `npm test`.
  ci: [...integration, ...e2e, 'in-use', 'test/changes/unpinned-versions.test.ts'],
  all: [...basic, ...integration, 'drains', 'debian', 'in-use', 'lab', 'upgrade', 'changes'],
  long: ['vm', 'vm-drill', 'whole-drill', 'years', 'operators', 'known-problems', 's3'],
}
