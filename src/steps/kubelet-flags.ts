import { type Problem, ProblemError, problem } from '../model/problem.js'
import { guestFile } from '../package.js'
import type { StepContext } from './context.js'
import { installPrograms, uploadDir, uploadStamp } from './programs.js'
import type { StepWork } from './step.js'

const question = (): string =>
  `${guestFile('observe/kubelet-flags.sh')}unknown_flag ${uploadDir}/root/usr/local/bin/kubelet\n`

const unknownFlag = async (
  { fleet }: StepContext,
  machine: string,
): Promise<Problem | undefined> => {
  const flag = (await fleet.machine(machine).sh(question(), { timeoutMs: 30_000 })).stdout.trim()
  return flag ? problem('kubelet-flag-unknown', { flag }, { machine }) : undefined
}

/**
 * Installed programs never go back. So an upload fails if its kubelet would not start with the
 * flags of the host's owner.
 */
export const withKubeletFlags = (upload: StepWork): StepWork => ({
  observe: async (ctx, machine) => {
    const seen = await upload.observe(ctx, machine)
    const isUploaded =
      seen.state === 'done' && (await ctx.facts(machine)).files[uploadStamp] !== undefined
    const found =
      isUploaded &&
      (await installPrograms.observe(ctx, machine)).state === 'todo' &&
      (await unknownFlag(ctx, machine))

    return found ? { state: 'blocked', problem: found } : seen
  },
  run: async (ctx, machine) => {
    await upload.run(ctx, machine)
    const found = await unknownFlag(ctx, machine)
    if (found) throw new ProblemError(found)
  },
})
