// scripts/test stale: which files of the ledger run in the time that is given.

/** @typedef {import('./ledger.mjs').Entry & { file: string }} Entry */

/** @type {(entry: Entry) => string} */
export const describeEntry = ({ file, passed, seconds, failed }) =>
  `${file.padEnd(64)} ${passed ? `passed at ${passed} in ${seconds} s` : 'has never passed'}${failed ? `, failed at ${failed}` : ''}`

/**
 * Calls `run` for each entry in turn, and returns the files that were left out. A file starts only
 * if its last pass would fit into what is left of `minutes`. It then runs to its end, because a
 * part of a file proves nothing.
 * @param {Entry[]} entries
 * @param {{ minutes: number, nowMs: () => number, run: (file: string) => Promise<void> }} options
 * @returns {Promise<string[]>}
 */
export const runStalest = async (entries, { minutes, nowMs, run }) => {
  const endMs = nowMs() + minutes * 60_000
  const omittedFiles = []
  for (const { file, seconds = 0 } of entries) {
    if (nowMs() + seconds * 1000 < endMs) await run(file)
    else omittedFiles.push(file)
  }

  return omittedFiles
}
