import { memoizeWeakly } from '../../base/memoize.js'
import { locateLine, type SourceFile } from '../analyzer.js'
import type { Mistake } from '../finding.js'

/** A value, and where it is written. */
export interface Setting {
  value: string
  file: SourceFile
  line: number
}

export const locateSetting = ({
  file,
  line,
}: Pick<Setting, 'file' | 'line'>): Pick<Mistake, 'host' | 'at'> => locateLine(file, line)

/**
 * Detects Jinja, Go, ERB and Terraform templates, whose conditions and loops can change the whole
 * structure.
 */
export const isTemplate = ({ text }: SourceFile): boolean =>
  /^(?![ \t]*#).*(\{\{|\{%|<%|%\{)/m.test(text)

export const templateReason = 'it is a template; run doctor on the rendered file'

/** Detects a variable, a systemd specifier, or a marker that a person or script must replace. */
export const isPlaceholder = (value: string): boolean =>
  /[$<>{}%`*]|__|##|@\w+@|\.\.\.|\[[A-Za-z_ -]+\]|(\b|_)[xX]{1,3}\.[xX]|\.[xX]{1,3}\b|\b[A-Z][A-Z\d]*[_-][A-Z\d]|^(?!EXIST|TRUE|FALSE)[A-Z]{4,}\d*$/.test(
    value,
  )

/** The setting, unless its value is still to be filled in. */
export const unlessPlaceholder = (setting: Setting | undefined): Setting | undefined =>
  setting && !isPlaceholder(setting.value) ? setting : undefined

/** Accepts the same values as Go's strconv.ParseBool. */
export const parseGoBoolean = (value: string | undefined): boolean | undefined => {
  if (/^(1|t|T|true|TRUE|True)$/.test(value ?? '')) return true
  return /^(0|f|F|false|FALSE|False)$/.test(value ?? '') ? false : undefined
}

/** The lines without carriage returns. */
export const getSourceLines = memoizeWeakly((file: SourceFile): readonly string[] =>
  file.text.split(/\r?\n/),
)

/** Scripts and documentation may embed a configuration, but are not one themselves. */
export const isScriptOrDocument = ({ path, text }: SourceFile): boolean =>
  /\.(md|rst|adoc|html|sh|bash|py|go|tf)$/.test(path) || text.startsWith('#!/')
