// Fills in the shell variables that have one fixed value, so that `$VIP:6443` can be followed.

import { memoizeWeakly } from '../../base/memoize.js'
import type { Site, SourceFile } from '../analyzer.js'

const assignmentPattern =
  /^[ \t]*(?:(?:export|readonly|local) )?([A-Za-z_]\w*)=(?:"([^"\n]*)"|'([^'\n]*)'|(\$\(.*\)|\S*))/gm

type Assignments = Map<string, Set<string>>

const collectAssignments = (files: readonly SourceFile[]): Assignments => {
  const assignments: Assignments = new Map()
  for (const { text } of files) {
    for (const [, name = '', ...forms] of text.matchAll(assignmentPattern)) {
      // `${NAME:-10.0.0.1}` counts as its default.
      const value = forms.join('').replace(/^\$\{\w+:?[-=]([^{}]+)\}$/, '$1')
      assignments.set(name, (assignments.get(name) ?? new Set()).add(value))
    }
  }

  return assignments
}

const getOwnAssignments = memoizeWeakly((file: SourceFile) =>
  collectAssignments([file.origin && !file.origin.isFromAnsible ? file.origin : file]),
)

/** A script can read its variables from any other one. */
const getAllAssignments = memoizeWeakly(({ outerFiles }: Site) => collectAssignments(outerFiles))

const maxDepth = 3
const maxParts = 5
const maxValueLength = 200

export const expandShellVariables = (
  site: Site,
  file: SourceFile,
  text: string,
  depth = 0,
): string =>
  text.replace(/\$\{(\w+)\}|\$(\w+)/g, (reference, braced?: string, plain?: string) => {
    const name = braced ?? plain ?? ''
    const [value, ...others] =
      getOwnAssignments(file).get(name) ?? getAllAssignments(site).get(name) ?? []
    if (!value || others.length > 0 || depth === maxDepth) return reference

    const isSmall = value.length <= maxValueLength && value.split('$').length <= maxParts
    const isKnown = isSmall && !/\$\{?\d|\$\(|`/.test(value)
    return isKnown ? expandShellVariables(site, file, value, depth + 1) : reference
  })
