import { type Diagnosis, examine } from '../../doctor/examine.js'
import { rulesNamed } from '../../doctor/programs.js'
import { readPaths } from '../../doctor/read-paths.js'
import type { Survey } from '../../model/survey.js'

export interface DoctorRequest {
  /** Files and folders. */
  paths: readonly string[]
  /** Findings to silence: `RULE` or `PROGRAM/*`, optionally with `@HOST` or `@FILE`. */
  ignore?: readonly string[]
  /** For relative paths. Default: that of the process. */
  cwd?: string
  signal?: AbortSignal
}

const surveyOf = ({ paths, cwd = process.cwd(), signal }: DoctorRequest): Promise<Survey> => readPaths(paths, cwd, signal)

/** Reads configuration and applies the rules. Needs no cluster file, state directory or bundle. */
export const doctor = async (request: DoctorRequest): Promise<Diagnosis> => {
  for (const pattern of request.ignore ?? []) rulesNamed(pattern.split('@')[0] ?? '')
  return examine(await surveyOf(request), request.ignore)
}
