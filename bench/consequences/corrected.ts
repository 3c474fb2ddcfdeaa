/** Follows corrections of doctor as a user would: "# Add after line N:", "# Replace line N:", "# Remove line N." and "# Remove from line N: A, B". */
export const corrected = (text: string, correction: readonly string[]): string => {
  const lines = text.split('\n').map((line) => ({ own: [line], added: [] as string[], dropped: [] as string[] }))
  let target: string[] | undefined
  for (const step of correction) {
    const [, verb, number, words] = /^# (Add after|Replace|Remove|Remove from) line (\d+)[:.](?: (.+))?$/.exec(step) ?? []
    const line = lines[Number(number) - 1]
    if (line && words) line.dropped.push(...words.split(', '))
    else if (line) {
      if (verb !== 'Add after') line.own = []
      target = verb === 'Add after' ? line.added : line.own
    } else if (!step.startsWith('#')) {
      if (!target) throw new Error(`the correction does not say where "${step}" belongs`)
      target.push(step)
    }
  }
  const without = (line: string, words: string): string => `${line.replace(/\s+/g, ' ')} `.replace(` ${words} `, ' ').trimEnd()
  return lines.flatMap(({ own, added, dropped }) => [...own.map((line) => dropped.reduce(without, line)), ...added]).join('\n')
}
