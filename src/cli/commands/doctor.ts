import { problemError } from '../../model/problem.js'
import { defineCommand } from '../command.js'
import { sizeOf } from '../context.js'
import { outputFlag, printStructured } from '../output/format.js'

export const doctor = defineCommand({
  path: 'doctor',
  summary: 'Find what makes any cluster highly available in name only',
  about: `Reads the configuration of haproxy, nginx, keepalived, etcd and kubeadm, systemd units, static pod manifests and kubeconfigs. With a folder for each host, it also compares the hosts. Needs no root and no cluster file.
Each finding has its consequence and the corrected lines. It is an error if a program cannot start, if one failure stops the API for 15 s or more, if normal use is cut off, or if data is open to the network. Passwords are never printed.`,
  arguments: [{ name: 'path', about: 'Files and folders', required: true, variadic: true, completes: 'file' }],
  flags: [
    { flags: '--ignore <rule>', about: 'Silence RULE or PROGRAM/*; with @HOST or @FILE only there. Can be repeated', kind: 'list' },
    outputFlag(['text', 'json', 'yaml']),
  ],
  examples: [
    { run: 'quorate doctor /etc/haproxy /etc/keepalived', why: 'this host' },
    { run: 'quorate doctor lb-1 lb-2 cp-1 cp-2 cp-3', why: 'a folder with copies for each host' },
    { run: 'quorate doctor hosts --ignore etcd/quorum -o json', why: 'in a pipeline' },
  ],
  changes: 'Nothing.',
  exits: [0, 4],
  run: async (given, context) => {
    const [verb, { diagnosisText }] = await Promise.all([import('../../operate/commands/doctor.js'), import('../draw/diagnosis.js')])
    const ignore = [given.flags.ignore ?? []].flat().flatMap((one) => String(one).split(','))
    const diagnosis = await verb.doctor({ paths: given.args, ignore, cwd: context.cwd, signal: context.signal })
    if (!(await printStructured(diagnosis, given.flags.output, context)))
      context.out.write(diagnosisText(diagnosis, context.outPalette, Math.min(sizeOf(context.out).columns, 120), context.verbose))
    if (given.args.length > 0 && diagnosis.examined.length === 0) throw problemError('doctor-examined-nothing', {})
    return diagnosis.findings.some(({ severity }) => severity === 'error') ? 4 : 0
  },
})
