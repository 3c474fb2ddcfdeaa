import { stringify } from 'yaml'
import { diagnose } from '../../support/samples.js'

export const inventory = `[control_plane]
cp-1 ansible_host=192.0.2.1
cp-2 ansible_host=192.0.2.2
cp-3 ansible_host=192.0.2.3
[balancers]
lb-1 ansible_host=192.0.2.11
lb-2 ansible_host=192.0.2.12
[workers]
w-1 ansible_host=192.0.2.21
`

export const haproxyPath = 'roles/front/templates/proxy.j2'
export const haproxy = `{# The proxy
   of the API #}
defaults
  mode tcp
  option redispatch
  timeout connect 1s
  timeout client {{ idle }}
  timeout server 1h
listen {{ service }}
  bind :{{ port }}
  default-server check-ssl verify none on-marked-down shutdown-sessions
{% for name in groups.control_plane %}
  server {{ name }} {{ hostvars[name].ansible_host }}:6443 check
{% endfor %}
  option httpchk GET /readyz
{% if hello | bool %}
  option ssl-hello-chk
{% endif %}
`

export const keepalivedPath = 'roles/front/templates/address.j2'
export const keepalived = `vrrp_script proxy {
  script "/etc/keepalived/check.sh"
  interval 2
  fall 2
}
vrrp_instance api {
  nopreempt
  interface eth0
  virtual_router_id {{ router_id }}
  priority {{ 150 - ansible_play_hosts.index(inventory_hostname) }}
  virtual_ipaddress {
    {{ vip }}
  }
  track_script {
    proxy
  }
}
`

export const checkPath = 'roles/front/templates/probe.j2'

/** A repository without mistakes. Objects stand for YAML, and `undefined` removes a file. */
export const repository = (changes = {}): Record<string, string> => {
  const files = {
    'inventory/hosts': inventory,
    'inventory/group_vars/all.yml': { vip: '192.0.2.100', port: 8443 },
    'playbooks/site.yml': [{ hosts: 'balancers', roles: ['front'] }],
    'roles/front/defaults/main.yml': {
      service: 'main',
      port: 80,
      idle: '1h',
      hello: 'no',
      router_id: 7,
    },
    'roles/front/tasks/main.yml': [
      { template: 'src=proxy.j2 dest=/etc/haproxy/haproxy.cfg' },
      { template: { src: 'address.j2', dest: '/etc/keepalived/keepalived.conf' } },
      { template: { src: 'probe.j2', dest: '/etc/keepalived/check.sh' } },
    ],
    [haproxyPath]: haproxy,
    [keepalivedPath]: keepalived,
    [checkPath]: '#!/bin/sh\ncurl -sk --max-time 1 https://127.0.0.1:{{ port }}/livez\n',
    ...changes,
  }

  return toTexts(files)
}

export const toTexts = (files): Record<string, string> =>
  Object.fromEntries(
    Object.entries(files)
      .filter(([, content]) => content !== undefined)
      .map(([path, content]) => [
        path,
        typeof content === 'string' ? content : stringify(content, { lineWidth: 0 }),
      ]),
  )

export const toFiles = (files) =>
  Object.entries(toTexts(files)).map(([path, text]) => ({ path, text, isFound: true as const }))

export const diagnoseRepository = (files) => diagnose(toFiles(files))

/** Each finding as `SEVERITY RULE FILE:LINE`, once for all hosts. */
export const listFindings = (files): string[] => [
  ...new Set(
    diagnoseRepository(files).findings.map(
      ({ severity, rule, at }) => `${severity} ${rule} ${at?.file.split('/').at(-1)}:${at?.line}`,
    ),
  ),
]

export const listUnexamined = (files): string[] =>
  diagnoseRepository(files).unexamined.map(({ what, reason }) => `${what}: ${reason}`)
