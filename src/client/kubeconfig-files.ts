// Reads the files of a kubeconfig by the rules of kubectl (client-go, tools/clientcmd). In the
// errors, "it" is the kubeconfig.

import { existsSync } from 'node:fs'
import { stat } from 'node:fs/promises'
import { delimiter, dirname, resolve } from 'node:path'
import { describeError } from '../base/describe-error.js'
import { inputLimits } from '../base/input-limits.js'
import { decodeText, readLimitedFile } from '../base/text.js'
import { discardError } from '../base/trace.js'
import {
  findContext,
  getText,
  type KubeconfigFields,
  type KubeconfigFile,
  parseKubeconfig,
  type SelectedContext,
} from './kubeconfig.js'

export interface KubeconfigSource {
  /** A file, or a list of files as in the variable KUBECONFIG. */
  path: string
  /** Default: the current context. */
  context?: string | undefined
  /** Base of the relative paths in `path`. Default: the working directory of the process. */
  cwd?: string | undefined
}

const pathFields = ['certificate-authority', 'client-certificate', 'client-key', 'tokenFile']

/** A pipe can be read only once, but a drill loads its kubeconfig for the plan and for the run. */
const pipeContents = new Map<string, Buffer>()

/** The name of an existing file can contain the separator of a list. */
export const isList = ({ path, cwd = '.' }: KubeconfigSource): boolean =>
  path.includes(delimiter) && !existsSync(resolve(cwd, path))

const resolvePaths = (fields: KubeconfigFields, directory: string): KubeconfigFields => {
  const resolved = { ...fields }
  for (const name of pathFields) {
    const path = getText(fields, name)
    if (path) resolved[name] = resolve(directory, path)
  }

  const exec = fields.exec as { command?: unknown } | undefined
  if (String(exec?.command).includes('/')) {
    resolved.exec = { ...exec, command: resolve(directory, String(exec?.command)) }
  }

  return resolved
}

/** Parses the content of a file on this computer. All paths in the result are absolute. */
export const parseKubeconfigFile = (bytes: Buffer, path: string): KubeconfigFile =>
  parseKubeconfig(decodeText(bytes), (fields) => resolvePaths(fields, dirname(path)))

const readKubeconfigFile = async (path: string): Promise<KubeconfigFile> => {
  const isPipe = (await stat(path)).isFIFO()
  const bytes =
    (isPipe && pipeContents.get(path)) || (await readLimitedFile(path, inputLimits.kubeconfigBytes))
  if (isPipe) pipeContents.set(path, bytes)

  return parseKubeconfigFile(bytes, path)
}

/** A list can have empty entries, and files that do not exist. */
const readFiles = async (source: KubeconfigSource): Promise<KubeconfigFile[]> => {
  const { path, cwd = '.' } = source
  if (path === '') throw new Error('the name of the file is empty')
  if (!isList(source)) return [await readKubeconfigFile(resolve(cwd, path))]

  const files: KubeconfigFile[] = []
  for (const entry of new Set(path.split(delimiter).filter(Boolean))) {
    try {
      files.push(await readKubeconfigFile(resolve(cwd, entry)))
    } catch (cause) {
      if ((cause as NodeJS.ErrnoException).code !== 'ENOENT') {
        throw new Error(`${entry}: ${describeError(cause)}`, { cause })
      }
      discardError(cause)
    }
  }

  if (files.length === 0) throw new Error('none of these files exists')
  return files
}

/** Throws an Error with the reason. */
export const selectContext = async (source: KubeconfigSource): Promise<SelectedContext> =>
  findContext(await readFiles(source), source.context)
