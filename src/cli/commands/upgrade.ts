import { kubernetesVersions, supportedVersions } from '../../config/versions.js'
import { components } from '../../model/component.js'
import { throwIfProblems } from '../../model/problem.js'
import { applyFlags, getDryRunExitStatus } from '../apply-result.js'
import { requireClusterFile, requiredFileArgument } from '../cluster-file.js'
import { defineCommand } from '../command.js'
import type { ApplyOptions } from '../operations.js'
import { outputFlag, printStructured } from '../output/format.js'
import { parsePermissionFlags } from '../permission-flags.js'
import { parseProbeFlag, probeFlag } from '../probe-flag.js'
import { parseVersionArgument } from '../version-argument.js'

export const upgrade = defineCommand({
  path: 'upgrade',
  summary: 'Upgrade Kubernetes, or one other component, in a running cluster',
  about:
    'Uploads the new binaries to all machines, saves a backup on this computer, and writes the new version to the cluster file. Then upgrades the control planes one after another, followed by the workers, and measures the outage. It also installs the pinned containerd, runc, etcd and CoreDNS if they are newer, even if Kubernetes stays. Stops if a machine does not recover. After an interruption, run the command again to continue. With --prepare, only uploads, so that the upgrade itself is shorter. With --only, updates one other component in the same way. Kubernetes and everything else stay as they are.',
  arguments: [requiredFileArgument],
  flags: [
    {
      flags: '--to <version>',
      about: `New version, ${supportedVersions}; default: the newest possible pinned one`,
      choices: Object.keys(kubernetesVersions),
      open: true,
    },
    { flags: '--back', about: 'Go back to the version before the last upgrade, or to --to' },
    {
      flags: '--prepare',
      about: 'Only upload the binaries and images; change neither the file nor anything that runs',
    },
    {
      flags: '--only <component>',
      about: `Update only one component and keep everything else: ${components.join(', ')}`,
      choices: components,
    },
    probeFlag,
    { flags: '--dry-run', about: 'Run all checks and show the plan, without changes' },
    outputFlag(['text', 'json', 'yaml', 'events'], 'The result, or print events as JSON lines'),
    ...applyFlags.filter(({ flags }) => !/--output|--dry-run/.test(flags)),
  ],
  examples: [
    {
      run: 'quorate upgrade --dry-run',
      comment: 'see the order, the restarts and the predicted outage',
    },
    { run: 'quorate upgrade --prepare prod.yaml', comment: 'upload before the maintenance window' },
    { run: 'quorate upgrade --to v1.37.4 prod.yaml', comment: 'upgrade a cluster' },
    { run: 'quorate upgrade --back prod.yaml', comment: 'return to the previous version' },
    {
      run: 'quorate upgrade --only balancers prod.yaml',
      comment: 'install newer Debian packages of the load balancers',
    },
  ],
  changes:
    'spec.kubernetesVersion in the cluster file, and binaries, images and services on the machines in it.',
  exits: [0, 1, 2, 4, 5, 130],
  run: async (input, context) => {
    if (input.flags.prepare) {
      return (await import('../prepare-upgrade.js')).prepareUpgrade(input, context)
    }
    if (input.flags.only !== undefined) {
      return (await import('../update-component.js')).updateComponent(input, context)
    }

    const file = requireClusterFile(input.args[0], context, 'upgrade')
    const [{ withProgress }, operations, view] = await Promise.all([
      import('../progress/stream.js'),
      context.load.operations(),
      import('../draw/upgrade.js'),
    ])

    const { output, to, back, dryRun, source } = input.flags
    const request = {
      signal: context.signal,
      source: source as ApplyOptions['source'],
      to: parseVersionArgument(to),
      back: back === true,
      ...parseProbeFlag(input),
      ...parsePermissionFlags(input),
    }

    // A dry run stops after the plan. Text output also shows the plan before a real upgrade.
    const asText = output === undefined || output === 'text'
    if (dryRun || asText) {
      const upgradePlan = await withProgress('upgrade plan', context, output, (run) =>
        operations.planUpgrade(file, { ...run, ...request }),
      )
      if (dryRun && (await printStructured(upgradePlan, output, context))) {
        return getDryRunExitStatus(upgradePlan.plan)
      }

      if (!dryRun) throwIfProblems(upgradePlan.plan.refusals ?? [])
      if (asText) {
        context.out.write(
          `${view.renderUpgradePlan(upgradePlan, view.stdoutStyle(context)).join('\n')}\n\n`,
        )
      }

      if (dryRun) return getDryRunExitStatus(upgradePlan.plan)
    }

    const result = await withProgress('upgrade', context, output, (run) =>
      operations.upgrade(file, { ...run, ...request }),
    )
    const checksPass = result.checks.every((check) => check.verdict === 'True')
    if (output !== 'events' && !(await printStructured(result, output, context))) {
      context.out.write(
        `${view.renderUpgradeResult(result, file, view.stdoutStyle(context)).join('\n')}\n`,
      )
    }

    return checksPass ? 0 : 4
  },
})
