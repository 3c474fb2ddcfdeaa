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

type Placeholders = Readonly<Record<string, string | number>>

export const fillPlaceholders = (template: string, data: Placeholders): string =>
  template.replace(/\{(\w+)\}/g, (placeholder, key: string) =>
    key in data ? String(data[key]) : placeholder,
  )

const commandWithFileFlag = /\bquorate (?:ssh|kubectl)(?= (?!--file))/g

/** A complete command, so that the file can follow as its last argument. */
const commandWithFileArgument =
  /\bquorate (?:check|status|plan|recover|certs renew|etcd (?:members|defrag|alarms)|(?:machine (?:replace|reboot|uncordon)|etcd move-leader) [\w.{}-]*[\w}])(?=$|[.,;] |\n)/g

/** Fills in a hint. Its commands name the user's cluster file, so that they work as they are. */
export const formatHint = (template: string, data: Placeholders = {}): string => {
  const { file } = hintContext
  const withFile = template
    .replace(commandWithFileFlag, '$& --file {clusterFile}')
    .replace(commandWithFileArgument, '$& {clusterFile}')

  const values = { ...getCommandPlaceholders(hintContext), ...data }
  if (file === undefined) return fillPlaceholders(template, values)

  return fillPlaceholders(withFile, { ...values, clusterFile: file })
}
