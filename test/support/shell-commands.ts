// Finds the commands that shell scripts call, in the syntax trees of shfmt.

import { execFileSync } from 'node:child_process'

const builtins =
  `. : [ break cd command continue echo eval exec exit export false getopts kill local mapfile
printf pwd read readonly return set shift test trap true type ulimit umask unset wait`.split(/\s/)

/** Commands that run one of their arguments. */
const wrappers = `chroot command env exec flock ionice nice nohup nsenter setpriv setsid systemd-run
stdbuf timeout unshare xargs`.split(/\s/)

/** All objects in a syntax tree. */
export const listNodes = (tree, nodes = []) => {
  if (!tree || typeof tree !== 'object') return nodes

  nodes.push(tree)
  for (const child of Object.values(tree)) listNodes(child, nodes)
  return nodes
}

const parse = (script: string) => {
  const options = { input: script, maxBuffer: 2 ** 28, stdio: 'pipe' } as const
  try {
    return JSON.parse(String(execFileSync('shfmt', ['--to-json'], options)))
  } catch (cause) {
    throw new Error(`cannot parse: ${script}`, { cause })
  }
}

/** The text of a word without its quotes. An expansion becomes a variable. */
const toText = (part): string => {
  if (part.Type === 'ParamExp') return part.Param.Value === '@' ? '$@' : '$_'
  if (part.Type === 'CmdSubst' || part.Type === 'ArithmExp') return '$_'
  return part.Value ?? (part.Parts ?? []).map(toText).join('')
}

const listCalls = (tree): string[][] =>
  listNodes(tree)
    .filter((node) => node.Type === 'CallExpr' && node.Args)
    .map((call) => call.Args.map(toText))

const isCommandName = (word: string): boolean => /^(\/(usr\/)?s?bin\/)?[a-z][\w.-]*$/.test(word)

/** The position of the command among the arguments of a wrapper, or -1. */
const findWrapped = (wrapper: string, args: string[]): number => {
  const isOperand = (arg: string, i: number) =>
    !/^-|=/.test(arg) && !['--propagation', '-u', '-w'].includes(args[i - 1])
  const first = args.findIndex(isOperand)

  if (['command', 'env', 'exec'].includes(wrapper)) return first
  if (wrapper === 'flock') return first + 1
  return args.findIndex((arg, i) => isOperand(arg, i) && (arg === '$@' || isCommandName(arg)))
}

/**
 * The command of a call, and those that it runs in turn. `$@` stands for the caller's arguments.
 * `runners` has the functions that run an argument, with its position.
 */
const listCalled = ([name = '', ...args]: string[], runners: Map<string, number>): string[] => {
  const inScript = (script = '') =>
    listCalls(parse(script)).flatMap((call) => listCalled(call, runners))
  const from = (index: number) => (index < 0 ? [] : listCalled(args.slice(index), runners))
  const command = name.replace(/^\/(usr\/)?s?bin\//, '')

  if (command === 'command' && args[0] === '-v') return []
  if (command === 'trap' || command === 'eval') return inScript(args[0])
  if (/^(ba)?sh$/.test(command) && /^-\w*c$/.test(args[0])) return [command, ...inScript(args[1])]

  if (command === 'find') {
    return [command, ...args.flatMap((arg, i) => (arg === '-exec' ? from(i + 1) : []))]
  }
  if (wrappers.includes(command)) return [command, ...from(findWrapped(command, args))]

  return [command, ...from(runners.get(command) ?? -1)]
}

/**
 * Returns the external commands of each script. The scripts may call each other's functions,
 * because they are joined before they run.
 */
export const listShellCommands = (scripts: string[]): string[][] => {
  const trees = scripts.map(parse)
  const listFunctions = (tree) => listNodes(tree).filter((node) => node.Type === 'FuncDecl')
  const functions = trees.flatMap(listFunctions)
  const internal = new Set([...builtins, ...functions.map(({ Name }) => Name.Value)])

  const findRunners = (declarations, known = new Map()) => {
    const runners = new Map(known)
    for (const { Name, Body } of declarations) {
      const calls = listCalls(Body)
      const shift = calls.find(([name]) => name === 'shift')
      const runsArguments = calls.some((call) => listCalled(call, runners).includes('$@'))
      runners.set(Name.Value, runsArguments ? Number(shift ? (shift[1] ?? 1) : 0) : -1)
    }

    return runners
  }
  const sharedRunners = findRunners(functions)

  return trees.map((tree) => {
    const runners = findRunners(listFunctions(tree), sharedRunners)
    const called = new Set(listCalls(tree).flatMap((call) => listCalled(call, runners)))
    return [...called].filter((name) => isCommandName(name) && !internal.has(name))
  })
}
