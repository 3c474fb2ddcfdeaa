// ansible-core runs each repository on this computer, and doctor must render the same files.

import { execFile } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { readAnsible } from '../../../src/doctor/ansible/clusters.js'
import { useFileDirectories } from '../support/run-doctor.js'
import { sample } from '../support/samples.js'
import { repository, toFiles, toTexts } from './support/repository.js'

const createDirectory = useFileDirectories()

/** The name has `haproxy`, because doctor renders only files that can concern it. */
const destination = (name) => `{{ playbook_dir }}/out/haproxy-{{ inventory_hostname }}-${name}`
const render = (name, keywords = {}) => ({
  template: { src: `${name}.j2`, dest: destination(name) },
  ...keywords,
})
const play = (hosts, keywords) => ({ hosts, gather_facts: false, ...keywords })

const expectSameFiles = async (files, inventoryPath, fileCount) => {
  const cwd = createDirectory({ ...toTexts(files), 'out/.keep': '' })
  const env = {
    ...process.env,
    LC_ALL: 'C.UTF-8',
    ANSIBLE_HOME: join(cwd, '.ansible'),
    ANSIBLE_REMOTE_TMP: join(cwd, '.ansible/remote'),
    ANSIBLE_PYTHON_INTERPRETER: '/usr/bin/python3',
  }
  const args = ['--connection=local', '--inventory', inventoryPath, 'site.yml']
  await promisify(execFile)('ansible-playbook', args, { cwd, env }).catch((error) => {
    throw new Error(`${error.message}\n${error.stdout}`)
  })

  const expected = readdirSync(join(cwd, 'out'))
    .filter((name) => name !== '.keep')
    .map((name) => [name, readFileSync(join(cwd, 'out', name), 'utf8')])
  const actual = readAnsible(toFiles(files)).clusters[0].files.map(({ path, text }) => [
    basename(path),
    text,
  ])

  expect(expected).toHaveLength(fileCount)
  expect(Object.fromEntries(actual)).toEqual(Object.fromEntries(expected))
}

it('renders the repository of the other tests alike', () =>
  expectSameFiles(
    repository({
      'playbooks/site.yml': undefined,
      'site.yml': [play('balancers', { roles: ['front'] })],
      'roles/front/tasks/main.yml': ['proxy', 'address', 'probe'].map((name) => render(name)),
    }),
    'inventory/hosts',
    6,
  ))

it('renders filters, tests, statements and white space alike', () => {
  const vars = {
    number: 5,
    enabled: true,
    nothing: null,
    names: ['b', 'a', 'C'],
    servers: [
      { name: 'web', port: 80 },
      { name: 'api', port: 6443, tls: true },
    ],
    settings: { z: 'last', a: { b: [1, 'two'] } },
    derived: '{{ names[0] }}:{{ number }}',
    built: "[{% for name in names %}'{{ name }}',{% endfor %}]",
    replaced: String.raw`{{ 'a-1' | regex_replace('(\w)-(\d)', '\2\1') }}`,
  }
  const files = {
    'hosts.ini':
      '[planes]\ncp-[01:02] from_ini=1 # two\nx ansible_host=192.0.2.1\n[nodes]\nw-[a:b]\n[cluster:children]\nnodes\nplanes\n[cluster:vars]\nflag_in_ini=True\nword_in_ini = "a b"\n',
    'host_vars/cp-01': { ansible_host: '192.0.2.2' },
    'host_vars/cp-02/main.yml': { ansible_host: '192.0.2.3' },
    'site.yml': [play('planes[0]', { vars, tasks: [render('features'), render('header')] })],
    'templates/features.j2': sample('ansible/features.j2').text,
    'templates/included.j2': 'included {{ number }}\n',
    'templates/header.j2':
      '#jinja2: lstrip_blocks: True\n  {% if enabled %}\n  a\n  {% endif %}\nb\n',
  }

  return expectSameFiles(files, 'hosts.ini', 2)
})

it('lets the same definition win for every pair of places', () => {
  const places =
    `defaults otherDefaults inlineAll inlineParent inlineChild inlineHost inventoryAll inventoryParent
    inventoryChild inventorySibling inventoryHost playbookAll playbookParent playbookHost play file role otherRole
    block task included fact parameter includeParameter`.split(/\s+/)
  const pairs = places.flatMap((a, index) => places.slice(index + 1).map((b) => [a, b]))
  const at = (place) =>
    Object.fromEntries(
      pairs.filter((pair) => pair.includes(place)).map((pair) => [pair.join('_'), place]),
    )

  const child = { vars: at('inlineChild'), hosts: { a: at('inlineHost') } }
  const parent = { vars: at('inlineParent'), children: { child, sibling: { hosts: { a: null } } } }
  const roles = [{ role: 'own', ...at('parameter') }, 'other']
  const files = {
    'inventory/hosts.yml': { all: { vars: at('inlineAll'), children: { parent } } },
    'inventory/group_vars/all.yml': at('inventoryAll'),
    'inventory/group_vars/parent.yml': at('inventoryParent'),
    'inventory/group_vars/child.yml': at('inventoryChild'),
    'inventory/group_vars/sibling.yml': at('inventorySibling'),
    'inventory/host_vars/a.yml': at('inventoryHost'),
    'group_vars/all.yml': at('playbookAll'),
    'group_vars/parent.yml': at('playbookParent'),
    'host_vars/a.yml': at('playbookHost'),
    'site.yml': [play('all', { vars: at('play'), vars_files: ['file.yml'], roles })],
    'file.yml': at('file'),
    'roles/other/defaults/main.yml': at('otherDefaults'),
    'roles/other/vars/main.yml': at('otherRole'),
    'roles/own/defaults/main.yml': at('defaults'),
    'roles/own/vars/main.yml': at('role'),
    'roles/own/vars/more.yml': at('included'),
    'roles/own/tasks/main.yml': [
      { include_vars: 'more.yml' },
      { set_fact: at('fact') },
      { include_tasks: 'write.yml', vars: at('includeParameter') },
    ],
    'roles/own/tasks/write.yml': [
      { vars: at('block'), block: [render('all', { vars: at('task') })] },
    ],
    'roles/own/templates/all.j2': pairs.map(([a, b]) => `${a} ${b}: {{ ${a}_${b} }}\n`).join(''),
  }

  return expectSameFiles(files, 'inventory/hosts.yml', 1)
})

it('gives the same hosts a file, through patterns, imports, conditions and loops', () => {
  const write = (name, keywords = {}) => ({
    copy: {
      content: '{{ ansible_play_hosts }} {{ seen | default(0) }}\n',
      dest: destination(name),
    },
    ...keywords,
  })
  const files = {
    hosts: '[planes]\na\nb\nc\n[edge]\nc\nd\n',
    'site.yml': [
      play('planes[1:]:!edge', { tasks: [write('excluded')] }),
      play(['planes', '&ed*'], { roles: ['outer', { role: 'unused', when: 'false' }] }),
      { import_playbook: 'more.yml' },
    ],
    'more.yml': [
      play('edge', {
        pre_tasks: [{ set_fact: { seen: '{{ seen | default([]) + [item] }}' }, loop: [1, 2] }],
        tasks: [
          write('{{ item }}', {
            with_items: ['x', 'y'],
            when: ["'planes' not in group_names", "item == 'y'"],
          }),
          {
            include_role: { name: 'outer', tasks_from: 'extra' },
            when: "inventory_hostname == 'c'",
          },
        ],
      }),
    ],
    'roles/outer/meta/main.yml': { dependencies: ['inner'] },
    'roles/outer/tasks/extra.yml': [write('extra')],
    'roles/inner/tasks/main.yml': [{ copy: { content: 'a\n', dest: destination('dependency') } }],
    'roles/unused/tasks/main.yml': [write('unused')],
  }

  return expectSameFiles(files, 'hosts', 4)
})
