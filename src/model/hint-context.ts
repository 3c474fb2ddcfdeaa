/**
 * The cluster that this process works on. Hints depend on it, because a lab needs different
 * commands than existing hosts. `file` is the cluster file as the user typed it.
 */
export const hintContext: { place?: 'lab' | 'hosts' | undefined; file?: string | undefined } = {}

/**
 * Placeholders that every text can have: {apply} makes the machines match the file, {remove} does
 * the same and removes machines that are not in it, {start} starts a machine.
 */
export const getCommandPlaceholders = ({
  place,
  file,
}: typeof hintContext): { apply: string; remove: string; start: string } => {
  const fileArgs = file === undefined ? [] : [file]
  const formatCommand = (name: string, ...flags: string[]): string =>
    ['quorate', name, ...fileArgs, ...flags].join(' ')

  if (place === 'lab') {
    const up = formatCommand('up')
    return { apply: up, remove: up, start: up }
  }

  const remove = formatCommand('apply', '--remove-machines')
  if (place === 'hosts') {
    return {
      apply: formatCommand('apply'),
      remove,
      start: 'turn the machine on, or repair its network',
    }
  }

  const inLab = '(in a lab: quorate up)'
  return {
    apply: `quorate apply ${inLab}`,
    remove: `${remove} ${inLab}`,
    start: `turn the machine on, or repair its network ${inLab}`,
  }
}
