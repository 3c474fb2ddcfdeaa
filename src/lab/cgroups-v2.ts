// Two cgroup v2 implementations for the machines of a lab: through systemd, and directly on
// cgroupfs.

import { writeFile } from 'node:fs/promises'
import { fallBackTo } from '../base/trace.js'
import { runProcess, shellQuote } from '../machine/process.js'
import { type Cgroups, labWeight, listCgroupProcesses, removeCgroupTree } from './cgroups.js'

/** Default weight of a group (cgroup-v2, cpu.weight). */
const defaultWeight = 100

/** The methods that use the cgroup files directly, with or without systemd. */
const createCommonMethods = (
  groupPath: (machine: string) => string,
): Pick<Cgroups, 'listProcesses' | 'setFrozen'> => ({
  listProcesses: (machine) => listCgroupProcesses(groupPath(machine)),
  setFrozen: (machine, frozen) =>
    writeFile(`${groupPath(machine)}/cgroup.freeze`, frozen ? '1' : '0'),
})

/**
 * cgroup v2 with systemd, which owns the hierarchy. Each machine is a transient scope with a
 * delegated group, and the lab is a transient slice (systemd.io/CGROUP_DELEGATION). The name of a
 * slice must not contain a dash, which would mean a nested slice.
 */
export const createSystemdCgroups = (lab: string, base: string): Cgroups => {
  const slice = `${lab.replaceAll('-', '_')}.slice`
  const scopeName = (machine: string): string => `${lab}_${machine}.scope`

  const systemctl = async (...args: string[]): Promise<void> => {
    await runProcess(['systemctl', ...args], { timeoutMs: 15_000 })
  }

  return {
    ...createCommonMethods((machine) => `${base}/${slice}/${scopeName(machine)}`),
    launch: (machine, weight, argv) => {
      const manager =
        'org.freedesktop.systemd1 /org/freedesktop/systemd1 org.freedesktop.systemd1.Manager'
      const scopeFlags = [
        '--quiet',
        '--scope',
        '--collect',
        `--slice=${slice}`,
        `--unit=${scopeName(machine)}`,
      ]

      const properties = [
        'Delegate=yes',
        'TasksMax=infinity',
        `CPUWeight=${weight * defaultWeight}`,
      ].flatMap((property) => ['-p', property])

      return [
        // Fails if another machine of the lab created the slice first.
        `busctl --quiet call ${manager} StartTransientUnit 'ssa(sv)a(sa(sv))' ${slice} fail 1 CPUWeight t ${labWeight * defaultWeight} 0 2>/dev/null`,
        `exec ${['systemd-run', ...scopeFlags, ...properties, ...argv].map(shellQuote).join(' ')}`,
      ].join('\n')
    },
    setWeight: (machine, weight) =>
      systemctl(
        'set-property',
        '--runtime',
        scopeName(machine),
        `CPUWeight=${weight * defaultWeight}`,
      ),
    // A unit that no longer exists is not an error. While it exists, no other unit with its name
    // can start.
    remove: (machine) =>
      systemctl('stop', machine ? scopeName(machine) : slice).catch(fallBackTo(undefined)),
  }
}

/**
 * A script that enables all controllers for the groups below `dir`. Except for the root of the
 * hierarchy, which has no cgroup.type, a group with processes must not do this (cgroup-v2, "No
 * Internal Process Constraint"). A container starts with its processes there, so they move to a
 * group of their own; the runtime then starts further ones in it, too.
 */
const renderEnableControllers = (dir: string): string =>
  [
    `for c in $(cat ${dir}/cgroup.controllers); do`,
    `  if [ -e ${dir}/cgroup.type ] && [ -n "$(cat ${dir}/cgroup.procs)" ]; then`,
    `    mkdir -p ${dir}/init; for p in $(cat ${dir}/cgroup.procs); do echo "$p" > ${dir}/init/cgroup.procs 2>/dev/null; done`,
    '  fi',
    `  echo "+$c" > ${dir}/cgroup.subtree_control`,
    'done',
  ].join('\n')

/**
 * cgroup v2 without systemd, for example in a container with another init process:
 * creates the groups directly.
 */
export const createCgroupfsCgroups = (lab: string, base: string): Cgroups => {
  const groupPath = (machine: string): string => `${base}/${lab}/${machine}`
  return {
    ...createCommonMethods(groupPath),
    launch: (machine, weight, argv) =>
      [
        `mkdir -p ${groupPath(machine)}`,
        ...[base, `${base}/${lab}`].map(renderEnableControllers),
        `echo ${labWeight * defaultWeight} > ${base}/${lab}/cpu.weight; echo ${weight * defaultWeight} > ${groupPath(machine)}/cpu.weight`,
        `echo $$ > ${groupPath(machine)}/cgroup.procs || exit 75`,
        `exec ${argv.map(shellQuote).join(' ')}`,
      ].join('\n'),
    setWeight: (machine, weight) =>
      writeFile(`${groupPath(machine)}/cpu.weight`, String(weight * defaultWeight)),
    remove: (machine) => removeCgroupTree(machine ? groupPath(machine) : `${base}/${lab}`),
  }
}
