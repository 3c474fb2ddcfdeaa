import { problemError } from '../../model/problem.js'
import { fileArgument, resolveClusterFile } from '../cluster-file.js'
import { type CommandInput, defineCommand } from '../command.js'

const defaultTtl = '8h'

const validateFlags = ({ user, group, ttl, path }: CommandInput['flags']): void => {
  const usageError = (reason: string, hint: string): Error =>
    problemError('invalid-usage', { command: 'kubeconfig', what: reason, remedy: hint })

  // Otherwise somebody who forgot --user would pass on the administrator's key.
  if (user === undefined && (group !== undefined || ttl !== undefined)) {
    throw usageError('--group and --ttl need --user', 'add --user NAME')
  }
  if (user !== undefined && path) {
    throw usageError(
      "a user's kubeconfig is not stored, so it has no path",
      'redirect the output to a file',
    )
  }
}

export const kubeconfig = defineCommand({
  path: 'kubeconfig',
  summary: 'Print a kubeconfig for the administrator or a user',
  about:
    'For lab machines, it connects through a relay on 127.0.0.1. The file contains a private key: keep it secret. With --user, it has a new, short-lived certificate, which cannot be revoked and has no rights until you bind a role to the user or a group.',
  arguments: [fileArgument],
  flags: [
    { flags: '--path', about: 'Print the path of the file instead of its content' },
    { flags: '--user <name>', about: 'Issue a certificate for this user' },
    { flags: '--group <name>', about: 'A group of the user. Can be repeated', kind: 'list' },
    {
      flags: '--ttl <duration>',
      about: `Lifetime of the user's certificate, from 1m to 30d. Default: ${defaultTtl}`,
    },
  ],
  examples: [
    {
      run: 'export KUBECONFIG=$(quorate kubeconfig --path)',
      comment: 'for kubectl, helm and k9s in this shell',
    },
    { run: '(umask 077; quorate kubeconfig > demo.kubeconfig)', comment: 'a private copy' },
    {
      run: '(umask 077; quorate kubeconfig --user alice --group dev --ttl 8h > alice.kubeconfig)',
      comment: 'access for a working day',
    },
  ],
  changes: 'Nothing in the cluster. Starts the relay if it is not running.',
  exits: [0, 1],
  run: async (input, context) => {
    validateFlags(input.flags)

    const operations = await context.load.operations()
    const file = resolveClusterFile(input.args[0], context)
    const options = { emit: () => {}, signal: context.signal }
    const { user, group = [], ttl = defaultTtl, path } = input.flags

    if (user === undefined) {
      const result = await operations.kubeconfig(file, options)
      context.out.write(path ? `${result.path}\n` : result.text)
      return 0
    }

    const request = { user: String(user), groups: group as string[], ttl: String(ttl) }
    const { text, expires, binding } = await operations.userKubeconfig(file, request, options)
    context.out.write(text)

    const rights = binding
      ? `It has no rights until a role is bound to the user or a group, for example:\n  kubectl ${binding}`
      : "It has all rights, because it is in the administrators' group."
    context.err.write(
      `The certificate of ${user} is valid until ${expires}. It cannot be revoked.\n${rights}\n`,
    )

    return 0
  },
})
