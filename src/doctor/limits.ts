/**
 * Input limits. They keep doctor from running for long. It lists whatever exceeds one as not
 * examined, or rejects the whole input.
 */
export const limits = {
  fileBytes: 1024 * 1024,
  lineCharacters: 64 * 1024,
  /** Blocks in blocks, and includes in includes. */
  nesting: 32,
  /** Included files for one configuration. */
  includes: 1000,
  /** `*` in one name of a pattern. Each multiplies the time that a mismatch can take. */
  wildcards: 4,
  /** Configurations in one script, manifest or Markdown document. */
  embedded: 200,
  /** In one YAML document. */
  aliases: 100,
  totalBytes: 64 * 1024 * 1024,
  /** Files and directories. */
  entries: 20_000,
  directoryDepth: 32,
  /** Named by conditions (`@lb-1`) in one keepalived.conf. */
  keepalivedMachines: 8,
  /** On all hosts. Finding their peers takes quadratic time. */
  vrrpInstances: 500,
  /** A longer line is not searched for commands. */
  commandCharacters: 2000,
  /** Lines of one unit that a broken continuation cuts off. */
  lostFlags: 100,
  inventories: 8,
  inventoryHosts: 2000,
  /** For the playbooks and templates of one inventory. */
  templateSteps: 5_000_000,
  /** For all inventories. */
  ansibleMs: 30_000,
} as const

export const fileTooLargeReason = `it is larger than ${limits.fileBytes / 2 ** 20} MiB`

/** Aborts the parsing of one file, which is then listed as not examined. */
export class InputLimitError extends Error {}

export const checkNesting = (depth: number): void => {
  if (depth > limits.nesting) {
    throw new InputLimitError(`it is nested more than ${limits.nesting} levels deep`)
  }
}
