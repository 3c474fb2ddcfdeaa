/** Follows corrections of doctor as a user would: "# Add after line N:", "# Replace line N:" and "# Remove line N.". */
export const corrected = (text: string, correction: readonly string[]): string => {
  const lines = text.split('\n').map((line) => ({ own: [line], added: [] as string[] }))
  let target: string[] | undefined
  for (const step of correction) {
    const [, verb, number] = /^# (Add after|Replace|Remove) line (\d+)[:.]$/.exec(step) ?? []
    const line = lines[Number(number) - 1]
    if (line) {
      if (verb !== 'Add after') line.own = []
      target = verb === 'Add after' ? line.added : line.own
    } else if (!step.startsWith('#')) {
      if (!target) throw new Error(`the correction does not say where "${step}" belongs`)
      target.push(step)
    }
  }
  return lines.flatMap(({ own, added }) => [...own, ...added]).join('\n')
}
