import type { CodeEntries } from '../problem.js'

/** Q49: command line usage and unexpected errors. */
export const runCodes = {
  'Q4901 unknown-command': {
    title: 'Unknown command',
    message: 'unknown command "quorate {word}"',
    remedy: '{remedy}',
    explain: `The first word after quorate is the command. Some commands have a second word, for
example "quorate config validate".

To list all commands:
  quorate --help`,
    exit: 2,
  },
  'Q4902 unknown-flag': {
    title: 'Unknown flag',
    message: 'unknown flag {flag} for {command}',
    remedy: '{remedy}',
    explain: `To list the flags of a command:
  quorate COMMAND --help

Flags for a wrapped command (kubectl, ssh) follow its first argument:
  quorate kubectl get pods --all-namespaces`,
    exit: 2,
  },
  'Q4903 invalid-usage': {
    title: 'Invalid usage',
    message: 'quorate {command}: {what}',
    remedy: '{remedy}',
    explain: `An argument is missing, unexpected or not one of the allowed values. To see the
arguments and flags:
  quorate COMMAND --help`,
    exit: 2,
  },
  'Q4904 unknown-problem-code': {
    title: 'Unknown problem code',
    message: 'unknown problem code {code}',
    remedy: '{remedy}',
    explain: `A code is a Q and four digits. The first digit is the area: 1 cluster file, 2 bundle,
3 machines and lab, 4 changes and the command line, 5 checks, 6 drills, 7 clients and keys.

To list all codes:
  quorate explain`,
    exit: 2,
  },
  'Q4905 cluster-file-missing': {
    title: 'No cluster file',
    message: 'quorate {command} needs a cluster file, and ./cluster.yaml does not exist',
    remedy:
      'save the file of the built-in cluster: {init} > cluster.yaml. To use another file, add it at the end of the command',
    explain: `quorate uses the file on the command line, then $QUORATE_FILE, then ./cluster.yaml.
Commands that work only on this computer fall back to the built-in cluster "demo". This command does
not, because it could change machines that you did not name.

quorate init --profile none writes the file of the built-in cluster. If that cluster is running, you
can now change it, for example:
  quorate init --profile none > cluster.yaml
  quorate machine add w-3

For your own hosts, first edit the names and addresses in the file.`,
    exit: 2,
  },
  'Q4909 unknown-cluster': {
    title: 'Unknown cluster',
    message: 'there is no cluster named {name} on this computer, and no such file',
    remedy:
      'name a cluster or its file. If {name} is a machine or a component, leave it out: this command covers the whole cluster',
    explain: `Most commands take a cluster file or the name of a cluster, and work on the whole
cluster. Without a file or name, they use $QUORATE_FILE, then ./cluster.yaml, then the built-in
cluster.`,
    exit: 2,
  },
  'Q4906 file-exists': {
    title: 'File exists',
    message: '{file} already exists and was not changed',
    remedy: 'choose another name, or replace it with --force',
    explain: `quorate does not overwrite a file that you may have edited, unless you pass --force.`,
    exit: 2,
  },
  'Q4907 file-access-failed': {
    title: 'Cannot read or write a file',
    message: '{file}: {reason}',
    remedy: 'check the path and its permissions',
    explain: `The operating system could not open or write a file: one that you named, or one in the
state directory of quorate. The reason above is its own message. If you ran an earlier command with
sudo, its files belong to root.`,
    exit: 2,
  },
  'Q4908 file-edited-meanwhile': {
    title: 'Cluster file was edited during the command',
    message: '{file} was edited after this command had read it, so nothing was changed',
    remedy: 'run the same command again: it uses the edited file',
    explain: `The command changes the cluster file immediately before the first step. Until then, it
checks the hosts and may compile binaries, which takes some minutes. Saving its own text would
overwrite your edits.`,
    exit: 1,
  },
  'Q4999 unexpected-error': {
    title: 'Unexpected error',
    message: 'unexpected error: {reason}',
    remedy:
      'run the command again with --verbose, and report its output together with the archive that quorate report writes',
    explain: `This is a defect in quorate. It is safe to run the same command again. With --verbose,
quorate prints where the error comes from. The output contains no keys or tokens.`,
    exit: 1,
  },
} satisfies CodeEntries
