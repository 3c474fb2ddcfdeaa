import { guestScript } from '../../machine/guest-script.js'
import type { Machine } from '../../machine/machine.js'
import type { FileSpec } from '../../model/managed-file.js'
import type { Edit } from '../../model/plan.js'
import type { StepWork } from '../step.js'
import { compare } from './compare.js'
import { readVersions, recordPath } from './last-written.js'
import { requireOverwrite, setAsideInCluster } from './set-aside.js'

const editedFiles = async (machine: Machine): Promise<{ edit: Edit; file: FileSpec }[]> => {
  const { stdout } = await machine.sh(
    guestScript('edits/edited-files.sh', { records: recordPath('') }),
    { timeoutMs: 30_000 },
  )

  const found = stdout
    .split('\n')
    .filter(Boolean)
    .map(async (path) => {
      const { live = '', written = '' } = await readVersions(machine, path)
      const { edit } = compare(path, { live, written, desired: written }, { overwrite: true })
      return edit
        ? [{ edit, file: { path: `/machines/${machine.name}${path}`, content: live } }]
        : []
    })

  return (await Promise.all(found)).flat()
}

/**
 * A machine that replaces another one does not get its edits. So the `work` that removes a machine
 * reports them, and first sets them aside on a machine that stays. `replaced` returns the machine
 * if it is replaced and responds.
 */
export const guardingEdits = (
  work: StepWork,
  replaced: (name: string) => Promise<Machine | undefined>,
): StepWork => {
  const editsOn = async (name: string): ReturnType<typeof editedFiles> => {
    const machine = await replaced(name)
    return machine ? editedFiles(machine) : []
  }

  return {
    observe: async (ctx, name) => {
      const seen = await work.observe(ctx, name)
      const edits = seen.state === 'todo' ? (await editsOn(name)).map(({ edit }) => edit) : []
      return edits.length > 0 ? { ...seen, edits } : seen
    },
    run: async (ctx, name) => {
      const found = await editsOn(name)
      const edits = found.map(({ edit }) => edit)
      requireOverwrite(ctx, edits, name)

      await setAsideInCluster(
        ctx,
        edits.map(({ of }) => `${of} of ${name}`),
        found.map(({ file }) => file),
        name,
      )

      await work.run(ctx, name)
    },
  }
}
