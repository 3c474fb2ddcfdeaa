import { writeFile } from 'node:fs/promises'
import { fallBackTo } from '../base/trace.js'
import { runProcess, shellQuote } from '../machine/process.js'
import { type Cgroups, labWeight, processesBelow, removeTree } from './cgroups.js'

/** Default weight of a group (cgroup-v2, cpu.weight). */
const ordinary = 100

/** The files of a machine's group, which are the same for both variants. */
const groupFiles = (
  groupOf: (machine: string) => string,
): Pick<Cgroups, 'processesOf' | 'setFrozen'> => ({
  processesOf: (machine) => processesBelow(groupOf(machine)),
  setFrozen: (machine, frozen) =>
    writeFile(`${groupOf(machine)}/cgroup.freeze`, frozen ? '1' : '0'),
})

/**
 * Version 2 with systemd, which owns the hierarchy. Each machine is a transient scope with a
 * delegated group, and the lab is a transient slice (systemd.io/CGROUP_DELEGATION). The name of a
 * slice must not contain a dash, which would mean a nested slice.
 */
export const cgroupsOfSystemd = (lab: string, base: string): Cgroups => {
  const slice = `${lab.replaceAll('-', '_')}.slice`
  const scopeOf = (machine: string): string => `${lab}_${machine}.scope`

  const systemctl = async (...args: string[]): Promise<void> => {
    await runProcess(['systemctl', ...args], { timeoutMs: 15_000 })
  }

  return {
    ...groupFiles((machine) => `${base}/${slice}/${scopeOf(machine)}`),
    launch: (machine, weight, argv) => {
      const manager =
        'org.freedesktop.systemd1 /org/freedesktop/systemd1 org.freedesktop.systemd1.Manager'
      const scope = [
        '--quiet',
        '--scope',
        '--collect',
        `--slice=${slice}`,
        `--unit=${scopeOf(machine)}`,
      ]

      const properties = [
        'Delegate=yes',
        'TasksMax=infinity',
        `CPUWeight=${weight * ordinary}`,
      ].flatMap((one) => ['-p', one])

      return [
        // Fails if another machine of the lab created the slice first.
        `busctl --quiet call ${manager} StartTransientUnit 'ssa(sv)a(sa(sv))' ${slice} fail 1 CPUWeight t ${labWeight * ordinary} 0 2>/dev/null`,
        `exec ${['systemd-run', ...scope, ...properties, ...argv].map(shellQuote).join(' ')}`,
      ].join('\n')
    },
    setWeight: (machine, weight) =>
      systemctl('set-property', '--runtime', scopeOf(machine), `CPUWeight=${weight * ordinary}`),
    // A unit that no longer exists is not an error. While it exists, no other unit with its name
    // can start.
    remove: (machine) =>
      systemctl('stop', machine ? scopeOf(machine) : slice).catch(fallBackTo(undefined)),
  }
}

/**
 * Shell text that gives the groups below `dir` all controllers. Except for the root of the
 * hierarchy, which has no cgroup.type, a group with processes must not do this (cgroup-v2, "No
 * Internal Process Constraint"). A container starts with its processes there, so they move to a
 * group of their own; the runtime then starts further ones in it, too.
 */
const enableControllers = (dir: string): string =>
  [
    `for c in $(cat ${dir}/cgroup.controllers); do`,
    `  if [ -e ${dir}/cgroup.type ] && [ -n "$(cat ${dir}/cgroup.procs)" ]; then`,
    `    mkdir -p ${dir}/init; for p in $(cat ${dir}/cgroup.procs); do echo "$p" > ${dir}/init/cgroup.procs 2>/dev/null; done`,
    '  fi',
    `  echo "+$c" > ${dir}/cgroup.subtree_control`,
    'done',
  ].join('\n')

/**
 * Version 2 without systemd, for example in a container whose first process is another program:
 * creates the groups directly.
 */
export const cgroupsByHand = (lab: string, base: string): Cgroups => {
  const groupOf = (machine: string): string => `${base}/${lab}/${machine}`
  return {
    ...groupFiles(groupOf),
    launch: (machine, weight, argv) =>
      [
        `mkdir -p ${groupOf(machine)}`,
        ...[base, `${base}/${lab}`].map(enableControllers),
        `echo ${labWeight * ordinary} > ${base}/${lab}/cpu.weight; echo ${weight * ordinary} > ${groupOf(machine)}/cpu.weight`,
        `echo $$ > ${groupOf(machine)}/cgroup.procs || exit 75`,
        `exec ${argv.map(shellQuote).join(' ')}`,
      ].join('\n'),
    setWeight: (machine, weight) =>
      writeFile(`${groupOf(machine)}/cpu.weight`, String(weight * ordinary)),
    remove: (machine) => removeTree(machine ? groupOf(machine) : `${base}/${lab}`),
  }
}
