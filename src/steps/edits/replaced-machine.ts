// Keeps the manual edits of a machine's files from being lost when the machine is replaced.

import { guestScript } from '../../machine/guest-script.js'
import type { Machine } from '../../machine/machine.js'
import type { FileSpec } from '../../model/managed-file.js'
import type { Edit } from '../../model/plan.js'
import type { StepWork } from '../step.js'
import { compareThreeWay } from './compare.js'
import { readFileVersions, recordPath } from './last-written.js'
import { requireOverwrite, setAsideInCluster } from './set-aside.js'

interface EditedFile {
  edit: Edit
  /** The copy to set aside. */
  file: FileSpec
}

const readEditedFile = async (machine: Machine, path: string): Promise<EditedFile | undefined> => {
  const { live = '', written = '' } = await readFileVersions(machine, path)
  const { edit } = compareThreeWay(path, { live, written, desired: written }, { overwrite: true })
  if (!edit) return undefined

  return { edit, file: { path: `/machines/${machine.name}${path}`, content: live } }
}

const listEditedFiles = async (machine: Machine): Promise<EditedFile[]> => {
  const script = guestScript('edits/edited-files.sh', { records: recordPath('') })
  const { stdout } = await machine.sh(script, { timeoutMs: 30_000 })

  const paths = stdout.split('\n').filter(Boolean)
  const files = await Promise.all(paths.map((path) => readEditedFile(machine, path)))
  return files.filter((file) => file !== undefined)
}

/**
 * Wraps a step that removes a machine. A replacement does not inherit the machine's manual edits,
 * so the step reports them and first sets them aside on a remaining machine. `findReplacedMachine`
 * returns the machine if it is being replaced and is reachable.
 */
export const withEditGuard = (
  work: StepWork,
  findReplacedMachine: (name: string) => Promise<Machine | undefined>,
): StepWork => {
  const findEditedFiles = async (name: string): Promise<EditedFile[]> => {
    const machine = await findReplacedMachine(name)
    return machine ? listEditedFiles(machine) : []
  }

  return {
    observe: async (ctx, name) => {
      const status = await work.observe(ctx, name)
      if (status.state !== 'todo') return status

      const editedFiles = await findEditedFiles(name)
      const edits = editedFiles.map(({ edit }) => edit)
      return edits.length > 0 ? { ...status, edits } : status
    },
    run: async (ctx, name) => {
      const editedFiles = await findEditedFiles(name)
      const edits = editedFiles.map(({ edit }) => edit)
      requireOverwrite(ctx, edits, name)

      await setAsideInCluster(
        ctx,
        edits.map(({ of }) => `${of} of ${name}`),
        editedFiles.map(({ file }) => file),
        name,
      )

      await work.run(ctx, name)
    },
  }
}
