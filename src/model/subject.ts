/**
 * The cluster that this process works on, for remedies: a lab has other commands than existing
 * hosts. `file` as the user typed it.
 */
export const subject: { place?: 'lab' | 'hosts' | undefined; file?: string | undefined } = {}

/**
 * Placeholders that every text can have: {apply} makes the machines match the file, {remove} does
 * the same and removes machines that are not in it, {start} starts a machine.
 */
export const wordsFor = ({
  place,
  file,
}: typeof subject): { apply: string; remove: string; start: string } => {
  const command = (...words: string[]): string =>
    [
      'quorate',
      ...words.slice(0, 1),
      ...(file === undefined ? [] : [file]),
      ...words.slice(1),
    ].join(' ')

  const remove = command('apply', '--remove-machines')
  if (place === 'lab') return { apply: command('up'), remove: command('up'), start: command('up') }
  if (place === 'hosts') {
    return { apply: command('apply'), remove, start: 'turn the machine on, or repair its network' }
  }

  const inLab = '(in a lab: quorate up)'
  return {
    apply: `quorate apply ${inLab}`,
    remove: `${remove} ${inLab}`,
    start: `turn the machine on, or repair its network ${inLab}`,
  }
}
