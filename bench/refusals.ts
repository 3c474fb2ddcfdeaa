import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { renderInitialClusterFile } from '../src/config/init.js'
import { SshMachine } from '../src/machine/ssh.js'
import { problemCodes } from '../src/model/problem-codes.js'
import { findRunningTarget } from '../src/operate/access/find-target.js'
import { pauseImage } from '../src/render/containerd.js'
import { attempt, measure } from './support/command.js'
import { collect, type Figure, notMeasured, report } from './support/figures.js'
import { createMachineRunner, script } from './support/on-machines.js'
import { withScratch } from './support/scratch.js'
import { readCountSetting, selectCases } from './support/settings.js'

// The time until a command is refused. A lab knows which machines are off. For an unresponsive one,
// quorate has to wait, as for a host.
const states = selectCases(['all machines respond', 'one is silent', 'one is off'])
const rounds = readCountSetting('QUORATE_BENCH_ROUNDS', 3)
const connectSeconds = 10
const name = 'refusals'
const text = renderInitialClusterFile({
  name,
  controlPlanes: 3,
  workers: 2,
  balancers: 1,
  zones: 0,
})

const { values, note } = collect()

await withScratch(name, ({ root, withCluster }) =>
  withCluster(text, async (file) => {
    const write = (fileName: string, content: string): string => {
      writeFileSync(join(root, fileName), content)
      return join(root, fileName)
    }

    const runOn = createMachineRunner(file)
    const kubectl = (...args: string[]) => measure(['kubectl', '--file', file, '--', ...args])
    await measure(['up', file])

    const pod = {
      nodeSelector: { 'kubernetes.io/hostname': 'w-1' },
      containers: [{ name: 'pinned', image: pauseImage }],
    }
    const labels = { app: 'pinned' }
    const spec = {
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec: pod },
    }

    const deployment = {
      apiVersion: 'apps/v1',
      kind: 'Deployment',
      metadata: { name: 'pinned' },
      spec,
    }

    await kubectl('apply', '-f', write('pinned.json', JSON.stringify(deployment)))
    await kubectl('rollout', 'status', 'deployment/pinned')
    await runOn(
      ['w-2'],
      `systemctl disable kubelet; echo 'maxPods: 77' >> /var/lib/kubelet/config.yaml`,
    )

    const swappedFile = write(
      'swapped.yaml',
      text.replace(/0\.3([12])\b/g, (_, last) => `0.3${3 - Number(last)}`),
    )
    const retimedFile = write(
      'retimed.yaml',
      text.replace(/timing: \S+/, 'timing: wide-area').replace('fastFailover: true', ''),
    )

    const refusals: [label: string, problem: keyof typeof problemCodes, args: string[]][] = [
      [
        'reboot of a machine with a wrong address',
        'machine-at-other-address',
        ['machine', 'reboot', 'w-1', swappedFile],
      ],
      ['reboot of the only balancer', 'reboot-stops-service', ['machine', 'reboot', 'lb-1', file]],
      ['reboot with a disabled kubelet', 'reboot-not-survived', ['machine', 'reboot', 'w-2', file]],
      ['drain of a last replica', 'last-replica-without-place', ['machine', 'drain', 'w-1', file]],
      ['up that would overwrite an edit', 'edit-in-the-way', ['up', retimedFile]],
    ]

    const { provider, fleet } = await findRunningTarget(file, () => {})
    for (const state of states) {
      if (state === 'one is silent') await runOn(['cp-3'], script('fall-silent'))
      if (state === 'one is off') await provider.power?.powerOff('cp-3')
      if (state !== 'all machines respond') {
        // Unlike with hosts, the connections to a lab stay open between commands.
        const machine = fleet.machine('cp-3')
        if (machine instanceof SshMachine) await machine.disconnect()

        // The other control planes may have to elect leaders.
        await sleep(3000)
      }

      for (let round = 0; round < rounds; round++) {
        for (const [label, problem, args] of refusals) {
          const { exit, err, ms } = await attempt(args, 120_000)
          const isRefused = exit !== 0 && err.includes(problemCodes[problem])
          if (!isRefused) {
            notMeasured(
              `quorate ${args.join(' ')} ended with ${exit}, without ${problemCodes[problem]}\n${err}`,
            )
          }

          note(`${label}: ${state}`, isRefused ? ms / 1000 : Number.NaN)
        }
      }
    }
  }),
)

const toFigure = ([name, samples]: [string, number[]]): Figure => {
  const value = 10 + (name.endsWith('respond') ? 0 : connectSeconds)
  return { name, values: samples, unit: 's', goal: { at: 'most', value } }
}

report(
  'Time until a refusal: 3 control planes, 1 balancer, 2 workers',
  Object.entries(values).map(toFigure),
)
