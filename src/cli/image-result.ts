import { combineErrors, ProblemError, problemError } from '../model/problem.js'
import type { ImageChange } from '../operate/commands/load-images.js'
import type { Context } from './context.js'
import { printStructured } from './output/format.js'

/**
 * Prints the result of `image load` or `image remove`. Then throws the problems of the nodes that
 * were not changed.
 */
export const printImageChange = async (
  change: ImageChange,
  output: unknown,
  context: Context,
  lines: readonly string[],
): Promise<number> => {
  if (!(await printStructured(change, output, context)) && output !== 'events') {
    for (const line of output === 'name' ? change.images.map(({ name }) => name) : lines) {
      context.out.write(`${line}\n`)
    }
  }

  const problems = [...change.machines].flatMap(({ problem }) => problem ?? [])
  if (problems.length === 0) return 0

  const machine = problems.map((problem) => problem.machine).join(', ')
  const summary = problemError('images-differ-on-machine', { reason: 'see above' }, { machine })
  throw combineErrors([...problems.map((problem) => new ProblemError(problem)), summary])
}
