// The stages that install or compile what tests need. They take a second if that was done before.
import { onMachines } from './projects.mjs'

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
    'iptables',
    'socat',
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

const compile = (name, neededBy) => ({
  name,
  command: ['node', 'scripts/runner/prepare-main.mjs', name],
  minutes: 60,
  needs: ['build'],
  neededBy,
})

export const preparations = {
  build: { name: 'build', command: ['scripts/prepare'], minutes: 10 },
  tools: {
    name: 'tools',
    command: ['scripts/install-packages', ...tools],
    minutes: 15,
    root: true,
    optional: true,
  },
  bundle: compile('bundle'),
}

/**
 * What only some files need. A test that is missing here compiles that itself, and its time in the
 * ledger then includes it. Only the tests of S3 are skipped instead.
 */
export const filePreparations = [
  compile(
    'old-bundle',
    [
      'drain/under-load',
      'features/hosted',
      'features/metrics',
      'scale/simulated-workers',
      'settings/every-setting',
      'upgrade/prepared',
      'upgrade/second-operator',
      'upgrade/unfinished',
      'upgrade/with-application',
    ].map(onMachines),
  ),
  compile(
    'cilium',
    ['network/cilium', 'network/plugins-on-hosts', 'takeover/home-lab'].map(onMachines),
  ),
  compile(
    'flannel',
    [
      'network/flannel',
      'network/plugins-on-hosts',
      'network/pod-network-change',
      'takeover/from-a-tutorial',
    ].map(onMachines),
  ),
  compile(
    'other-versions',
    [
      'takeover/from-1-31',
      'takeover/from-a-tutorial',
      'takeover/observe-kubespray',
      'takeover/one-into-three',
    ].map(onMachines),
  ),
  { ...compile('vm-kernel', ['test/machines/vm']), root: true },
  compile('s3-server', [
    'test/extended/s3-bucket.test.ts',
    'test/extended/s3-bucket-rules.test.ts',
  ]),
]
