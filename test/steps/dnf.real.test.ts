import { expect, it } from 'vitest'
import { packageScript } from '../../src/machine/package-script.js'
import { parsePackageUpdate } from '../../src/steps/balancer-packages.js'
import { mayUnshare, runInSandbox } from '../support/real/inside.js'

/** A package with one binary and one configuration file. */
const spec = (name: string, version: string, binary: string) => `Name: ${name}
Version: ${version}
Release: 1
Summary: -
License: -
BuildArch: noarch
AutoReqProv: no
%description
%install
mkdir -p %{buildroot}/opt/sbin %{buildroot}/etc
echo 'echo ${version}' > %{buildroot}/opt/sbin/${binary}
echo ${version} > %{buildroot}/etc/${binary}.conf
%files
%attr(755, root, root) /opt/sbin/${binary}
%config(noreplace) /etc/${binary}.conf
`

const withDnfFunctions = (text: string) => `${packageScript('packages/dnf.sh')}\n${text}`
const install = (groups: string) =>
  packageScript('install/packages.sh', { wanted: groups, archive: '' })
const services = 'balancer:/opt/sbin/balancer'

const newer = packageScript('install/newer-packages.sh', {
  packages: 'nginx-light absent',
  sources: '',
  services,
  refresh: 'yes',
  unit: 'x',
})

const update = (packages: string) =>
  packageScript('install/update-balancer.sh', { packages, services, hand_over: '' })

const steps = {
  install: install('balancer balancer.service nginx-light\ntracker - conntrack'),
  installed: 'balancer; tracker; cat /var/lib/quorate/before/packages /calls',
  missing: install('crmadmin - pacemaker'),
  server: withDnfFunctions('packages_server'),
  current: newer,
  publish: 'echo own > /etc/balancer.conf; publish 2',
  newer,
  nothing: update(''),
  update: update('nginx'),
  updated: 'balancer; tracker; cat /etc/balancer.conf',
  gone: 'kill "$(cat /pid)"',
  stale: newer,
  leave: withDnfFunctions(
    'for rpm_name in nginx conntrack-tools; do packages_have_edits $rpm_name || packages_remove $rpm_name; done; rpm -qa --qf "%{NAME}\\n"',
  ),
}

it.skipIf(!mayUnshare())(
  'a host with dnf installs, updates and removes packages',
  { timeout: 600_000 },
  async () => {
    const files = {
      ...Object.fromEntries(Object.entries(steps).map(([name, text]) => [`/steps/${name}`, text])),
      ...Object.fromEntries(
        ['1', '2'].flatMap((version) => [
          [`/specs/${version}/a.spec`, spec('nginx', version, 'balancer')],
          [`/specs/${version}/b.spec`, spec('conntrack-tools', version, 'tracker')],
        ]),
      ),
      '/etc/yum.repos.d/test.repo':
        '[test]\nname=test\nbaseurl=http://127.0.0.1:8080\ngpgcheck=0\nretries=1\n',
      '/etc/dnf/vars/releasever': '9\n',
      '/opt/sbin/systemctl':
        '#!/bin/sh\ncase $1 in cat | is-active) exit 1 ;; show) echo 0 ;; *) echo "$*" >> /calls ;; esac\n',
      '/opt/sbin/publish':
        "#!/bin/sh\nrpmbuild --quiet -bb --define '_rpmdir /repo' /specs/$1/*.spec && createrepo_c --quiet /repo\n",
    }

    const script = `export PATH=/opt/sbin:$PATH HOME=/root
rm /usr/bin/apt-get; rm -rf /var/lib/quorate; mkdir -p /var/lib/quorate/before
publish 1
python3 -m http.server --bind 127.0.0.1 --directory /repo 8080 > /dev/null 2>&1 & echo $! > /pid
until curl -s --noproxy '*' -o /dev/null http://127.0.0.1:8080; do sleep 0.1; done
for step in ${Object.keys(steps).join(' ')}; do echo "== $step"; bash --posix /steps/$step 2>&1; echo "exit $?"; done`

    const { output } = await runInSandbox(
      '/',
      files,
      ['env', '-i', 'PATH=/usr/sbin:/usr/bin', 'sh', '-c', script],
      { timeoutMs: 580_000 },
    )

    const outputByStep = Object.fromEntries(
      [...output.matchAll(/^== (\w+)\n([\s\S]*?^exit \d+)/gm)].map(([, name, text]) => [
        name,
        text,
      ]),
    )

    expect(outputByStep, output).toMatchObject({
      install: expect.stringMatching(/exit 0$/),
      installed:
        '1\n1\nbalancer.service nginx\n- conntrack-tools\nmask --quiet balancer.service\nunmask --quiet balancer.service\ndisable --quiet balancer.service\nexit 0',
      missing: expect.stringMatching(/--set-enabled highavailability\nexit 1$/),
      server: '127.0.0.1\nexit 0',
      current: 'exit 0',
      nothing: 'exit 0',
      updated: '2\n1\nown\nexit 0',
      stale: expect.stringMatching(/^Stale\n[\s\S]*exit 0$/),
      leave: 'nginx\nexit 0',
    })
    expect(parsePackageUpdate(outputByStep.newer)).toEqual({
      packages: [{ name: 'nginx', from: '1-1', to: '2-1' }],
      unfinished: [],
      stale: false,
    })
  },
)
