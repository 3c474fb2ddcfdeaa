import { replaceFile } from '../../base/atomic-file.js'
import { describeError } from '../../base/describe-error.js'
import { type ProblemError, problemError } from '../../model/problem.js'

export const toRecordError = (file: string, cause: unknown): ProblemError =>
  problemError('record-not-written', { file, reason: describeError(cause) }, { cause })

/** Writes a file of a drill atomically, even if the power fails. Throws record-not-written. */
export const writeRecordFile = async (path: string, text: string): Promise<void> => {
  try {
    await replaceFile(path, text)
  } catch (error) {
    throw toRecordError(path, error)
  }
}
