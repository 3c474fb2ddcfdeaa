/**
 * The values of one section in a file such as ~/.aws/credentials. `[profile NAME]`, as in
 * ~/.aws/config, is the section NAME.
 */
export const sectionIn = (text: string, section: string): Record<string, string> => {
  const values: Record<string, string> = {}
  let isDesired = false
  for (const line of text.split(/\r?\n/)) {
    const [, title] = /^\s*\[\s*(?:profile\s+)?([^\]]+?)\s*\]/.exec(line) ?? []
    if (title !== undefined) isDesired = title === section
    const [, name, value] = /^([a-z_]+)\s*=\s*(.*?)\s*$/.exec(line) ?? []
    if (isDesired && name && value) values[name] = value
  }

  return values
}
