import type { Survival } from '../../config/survives.js'
import type { Cluster, Topology } from '../../model/cluster.js'
import { requireClusterFile, requiredFileArgument } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import { outputFlag, printStructured } from '../output/format.js'

const etcdTexts: Record<Topology, string> = {
  stacked: 'stacked etcd',
  'external-etcd': 'etcd on separate machines',
  'user-etcd': 'external etcd',
}

const describeSurvival = ({ survives, loses }: Survival): string => {
  if (survives) return 'yes'

  const fatalLosses = loses.map((loss) => `${loss.name} (${loss.what})`).join(', ')
  return fatalLosses ? `no, not of ${fatalLosses}` : 'not known'
}

/** Summarises what a valid cluster consists of and which losses it survives. */
const describeCluster = (
  cluster: Cluster,
  topology: Topology,
  survives: readonly Survival[],
): string => {
  const controlPlane = cluster.hosted
    ? `control plane in ${cluster.hosted.host.name}`
    : cluster.balancer
  const machines =
    cluster.machines.length === 1 ? '1 machine' : `${cluster.machines.length} machines`
  const etcd = cluster.machines.some(({ etcdService }) => etcdService)
    ? 'etcd on control planes and separate machines'
    : etcdTexts[topology]
  const lines = [`cluster/${cluster.name} valid: ${machines}, ${etcd}, ${controlPlane}`]

  const hasZones = cluster.machines.some((machine) => machine.zone)
  for (const survival of survives) {
    if (survival.unit === 'machine' || hasZones) {
      lines.push(`survives the loss of any one ${survival.unit}: ${describeSurvival(survival)}`)
    }
  }

  return `${lines.join('\n')}\n`
}

export const configValidate = defineCommand({
  path: 'config validate',
  summary: 'Validate cluster files',
  about: `Reports all problems with line, column and a hint. Contacts no machine. Warnings do not change the exit status.
With the files of several clusters on one network, it also finds addresses, router IDs and names that two of them use.`,
  arguments: [{ ...requiredFileArgument, variadic: true }],
  flags: [outputFlag(['text', 'json', 'yaml'], 'The problems; with several files, a list')],
  examples: [
    { run: 'quorate config validate', comment: './cluster.yaml' },
    { run: 'quorate config validate prod.yaml -o json', comment: 'for editors and pipelines' },
    { run: 'quorate config validate prod.yaml test.yaml', comment: 'two clusters on one network' },
  ],
  changes: 'Nothing.',
  readOnly: 'local',
  exits: [0],
  run: async (input, context) => {
    const files =
      input.args.length > 0
        ? input.args
        : [requireClusterFile(undefined, context, 'config validate')]
    const loadedFiles = await (await context.load.config()).readTogether(files)
    const [{ getProblemsExitStatus, renderProblems }, { survivesLoss }] = await Promise.all([
      import('../problems.js'),
      import('../../config/survives.js'),
    ])

    const results = loadedFiles.map(({ file, cluster, problems }) => {
      const fileStatus = getProblemsExitStatus(problems) || (cluster ? 0 : 2)
      const survives = cluster
        ? [survivesLoss(cluster, 'machine'), survivesLoss(cluster, 'zone')]
        : []

      return {
        status: fileStatus,
        cluster,
        result: { file, valid: fileStatus === 0, problems, survives },
      }
    })

    const status = results.find((result) => result.status !== 0)?.status ?? 0
    const reports = results.map(({ result }) => result)
    const data = reports.length > 1 ? reports : reports[0]
    if (await printStructured(data, input.flags.output, context)) return status

    const problems = loadedFiles.flatMap((file) => file.problems)
    if (problems.length > 0) {
      const { createLineReader } = await import('../line-reader.js')
      context.err.write(renderProblems(problems, context.errPalette, createLineReader(context.cwd)))
    }

    const { getTopology } = await import('../../model/cluster.js')
    for (const { cluster, result } of results) {
      if (cluster && result.valid) {
        context.out.write(describeCluster(cluster, getTopology(cluster), result.survives))
      }
    }

    return status
  },
})
