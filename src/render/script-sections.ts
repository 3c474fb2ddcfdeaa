/**
 * Removes the lines from `# begin NAME` to `# end NAME`. A machine gets only the sections that it
 * needs, so that a new one restarts no service on the others.
 */
export const omitSections = (script: string, name: string): string =>
  script.replace(new RegExp(`^ *# begin ${name}.*?# end ${name}\\n`, 'gms'), '')
