// The interfaces of `quorate doctor`, which finds misconfigurations. A `Reader` parses one
// component's files, a `Rule` reports mistakes in the parsed result, and an `Analyzer` combines a
// reader with its rules. The `Site` is the whole input: all hosts, their files and the API objects.

import type { Discovery } from '../model/discovery.js'
import type { Mistake, Position } from './finding.js'

/**
 * The source of an embedded configuration or a rendered template. Line numbers are the same as in
 * that source, unless it has `sourceLines`.
 */
export interface Origin {
  path: string
  text: string
  /** The line of the source at which the embedded configuration begins. */
  line: number
  /** A sentence on why the real configuration may be longer or different. */
  doubt?: string | undefined
  /** Lines that a template writes only in some cases. */
  conditional?: ReadonlySet<number>
  /** The first line at which the template inserts or omits text that could not be rendered. */
  hiddenFrom?: number | undefined
  /** The template of which the file is only a sample. */
  template?: string
  /** For a file that was rendered or put together: the source's line for each line. */
  sourceLines?: readonly number[]
  /** The lines of the source that are in a loop. */
  repeated?: ReadonlySet<number>
  /** True if it is, or can be, within the quotes of a shell. */
  mayBeQuoted?: true | undefined
  /** True if Ansible's variables were applied to it. */
  isFromAnsible?: true
  /** True if a later task changes the file on its host. */
  isEditedLater?: true
  /** True if it was rendered for an unknown host, while an inventory could not be followed. */
  lacksInventory?: true
}

export interface SourceFile {
  /**
   * Undefined for files that were given without a directory for each host. Two such files may
   * belong to one host, to peers, or to neither.
   */
  host?: string | undefined
  path: string
  /** As it is on the disk, also with CRLF, unless it has an `origin`. Without a byte order mark. */
  text: string
  hasByteOrderMark?: true
  /** True if the file was found in a directory instead of being named by the user. */
  isFound?: true
  origin?: Origin
}

/** The other files of the same host, while one file is parsed. */
export interface Siblings {
  files: readonly SourceFile[]
  /** The names of backends and upstreams that serve the API, as given by the user. */
  apiBackends: readonly string[]
  /**
   * The files that a path or pattern (`*`, `?`) in `from` names, in order. `/etc/x/a.conf` also
   * finds the copy `lb-1/x/a.conf`.
   */
  find(pattern: string, from: SourceFile): SourceFile[]
  /**
   * Like `find`, for files that become a part of this one: the same reader does not parse them
   * separately. If nothing matches, that is listed as not examined. Aborts parsing if there are too
   * many includes; the parser counts their depth with `checkNesting`.
   */
  include(pattern: string, from: SourceFile, line: number): SourceFile[]
  /** Makes a file that the parser found by itself a part of this one, such as a drop-in. */
  merge(part: SourceFile): void
  /**
   * Reports what the parser does not understand. `reason` is a phrase such as "the directive foo is
   * unknown".
   */
  skip(file: SourceFile, line: number | undefined, reason: string): void
}

/**
 * Reads the files of one component. Several readers may recognise the same file, such as the unit
 * of etcd.
 */
export interface Reader<Config> {
  name: string
  /** Decides by content and file name. Must be quick, because it sees every file. */
  recognises(file: SourceFile): boolean
  /**
   * Undefined if there is nothing to check; `skip` says why. A syntax error is a part of the
   * result, so that a rule reports it.
   */
  parse(file: SourceFile, siblings: Siblings): Config | undefined
}

export interface ParsedFile<Config> {
  file: SourceFile
  config: Config
}

export interface InventoryMachine {
  name: string
  addresses: string[]
  groups: string[]
  at: Position
}

/** The hosts of an Ansible inventory. */
export interface InventorySummary {
  path: string
  /** True if its path calls it an example, so that the real cluster may be larger. */
  isSample: boolean
  /** A sentence on why its hosts may not be those of a cluster. */
  doubt?: string | undefined
  machines: InventoryMachine[]
}

/** The input of all rules: the discovered hosts and cluster, and their parsed configurations. */
export interface Site {
  discovery: Discovery
  inventory: InventorySummary | undefined
  /** Only for files that no play uses: that evidence as a sentence, which each finding gets. */
  doubt?: string | undefined
  /** Whole files, before configurations are extracted from them. Live hosts have none. */
  outerFiles: readonly SourceFile[]
  /** The configurations of a component on all hosts. Each file is parsed once. */
  read<Config>(reader: Reader<Config>): readonly ParsedFile<Config>[]
}

export interface Rule {
  /**
   * `component/mistake`, such as `haproxy/no-readiness`. Users silence findings with it, so it
   * never changes.
   */
  id: string
  /** One line without a full stop. */
  title: string
  /**
   * For `quorate explain` and the reference page: what the rule detects, why it matters, what is
   * right.
   */
  explanation: string
  /** True if it finds a machine without a substitute. Such findings come before others. */
  isAboutRedundancy?: true
  check(site: Site): Iterable<Mistake>
}

/** The reader and rules for one component, such as haproxy: `{ ...reader, rules }`. */
export interface Analyzer extends Reader<unknown> {
  rules: readonly Rule[]
  /**
   * The files that it has read, but to which its main rules could not be applied. `reason` is a
   * phrase.
   */
  gaps?(site: Site): Iterable<{ file: SourceFile; reason: string }>
}

/** Host and position for a mistake: `{ ...locateLine(file, 12), message, ... }`. */
export const locateLine = (
  file: SourceFile,
  line: number,
): { host: string | undefined; at: Position } => ({
  host: file.host,
  at: { file: file.path, line },
})

/** The line that the user sees in the file's origin. */
export const toSourceLine = ({ origin }: SourceFile, line: number): number =>
  origin?.sourceLines?.[line - 1] ?? line

/** Whether a playbook puts this file on a host of the inventory. */
export const isDeployed = ({ host, origin }: SourceFile): boolean =>
  host !== undefined && origin?.isFromAnsible === true
