/**
 * Parses one section of an INI file such as ~/.aws/credentials. `[profile NAME]`, as in
 * ~/.aws/config, is the section NAME.
 */
export const parseIniSection = (text: string, section: string): Record<string, string> => {
  const values: Record<string, string> = {}
  let isInSection = false

  for (const line of text.split(/\r?\n/)) {
    const [, header] = /^\s*\[([^\]]+)\]/.exec(line) ?? []
    if (header !== undefined) isInSection = header.trim().replace(/^profile\s+/, '') === section

    const [, name, value] = /^([a-z_]+)\s*=\s*(\S.*)/.exec(line.trimEnd()) ?? []
    if (isInSection && name && value) values[name] = value
  }

  return values
}
