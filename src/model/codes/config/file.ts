import type { CodeEntries } from '../../problem.js'

/** Q10: the file as text and the shape of its fields. */
export const fileCodes = {
  'Q1001 invalid-yaml': {
    title: 'Invalid YAML',
    message: 'invalid YAML: {reason}',
    remedy:
      'correct the line; indent with spaces, and put quotes around text that contains ": " or " #"',
    explain: `quorate could not parse the file as YAML 1.2. The position is where the parser
stopped. The cause is often on a line above it: a missing quote, a tab, or an open bracket.`,
    exit: 2,
  },
  'Q1002 duplicate-field': {
    title: 'Duplicate field',
    message: 'this field is set twice in the same mapping',
    remedy: 'keep one of the two',
    explain: `YAML parsers disagree about which of two equal keys counts, so quorate rejects both.`,
    exit: 2,
  },
  'Q1003 unknown-field': {
    title: 'Unknown field',
    message: 'unknown field {field}: {hint}',
    remedy: '{see}',
    explain: `quorate rejects unknown fields, because a misspelt setting would otherwise be ignored
without notice.

To list all fields, run quorate config explain. To check the file in your editor, run quorate config
schema > cluster.schema.json.`,
    exit: 2,
  },
  'Q1004 missing-field': {
    title: 'Missing field',
    message: '{field} is missing',
    remedy: 'add it: {about}',
    explain: `Only these fields have no default: apiVersion, kind, metadata.name, spec.endpoint, and
the name, address and roles of each machine. quorate init writes a file that sets them all.`,
    exit: 2,
  },
  'Q1005 wrong-type': {
    title: 'Wrong type',
    message: '{field} must be {expected}, not {found}',
    remedy: '{hint}',
    explain: `YAML derives the type from the spelling: an empty value is null, a mapping is written
name: value, and a list is written [a, b] or with a dash on each line.`,
    exit: 2,
  },
  'Q1006 unknown-value': {
    title: 'Unsupported value',
    message: '{field} cannot be {found}; supported: {values}',
    remedy: '{hint}',
    explain: `The field accepts a fixed set of values. quorate config explain FIELD lists them.`,
    exit: 2,
  },
  'Q1007 value-out-of-range': {
    title: 'Value out of range',
    message: '{field} is {found}; it must {limit}',
    remedy: 'quorate config explain {generic}',
    explain: `The value has the right type, but it is too small, too large or empty.`,
    exit: 2,
  },
  'Q1009 unreadable-cluster-file': {
    title: 'Cannot read the cluster file',
    message: 'cannot read {file}: {reason}',
    remedy: 'name an existing file, or create one: quorate init --file cluster.yaml',
    explain: `The cluster file does not exist, is not a regular file, or you have no permission to
read it. Without a file argument, most commands use $QUORATE_FILE and then ./cluster.yaml.`,
    exit: 2,
  },
  'Q1010 multiple-documents': {
    title: 'Several documents in one file',
    message: 'a second YAML document starts here; a cluster file describes one cluster',
    remedy: 'move the second cluster to its own file',
    explain: `A line of three dashes starts another document. Each cluster needs its own file.`,
    exit: 2,
  },
  'Q1011 empty-cluster-file': {
    title: 'Empty cluster file',
    message: '{file} is empty',
    remedy: 'create a file to start from: quorate init --file {file} --force',
    explain: `The file contains only white space or comments. This happens, for example, when a
shell command reads from a file and redirects its output to the same file.`,
    exit: 2,
  },
  'Q1012 pasted-text': {
    title: 'Not plain YAML',
    message: 'here is {found}',
    remedy: '{fix}',
    explain: `Web pages, chats and word processors change text that you copy from them. The result
looks the same, but YAML reads it differently. Comments and text in quotes may contain any
character.`,
    exit: 2,
  },
} satisfies CodeEntries
