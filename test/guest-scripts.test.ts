import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect, it } from 'vitest'

const src = resolve(import.meta.dirname, '../src')
const maxLines = 10

const comment = /^\s*(\/\*\*|\* |\*\/|\/\/).*$/gm
/**
 * Text between backticks, including nested text in `${}`. The first group shows whether it is an
 * argument of `.sh(`.
 */
const template = /(\.sh\(\s*)?`((?:[^`\\$]|\\.|\$(?!\{)|\$\{(?:[^{}`]|`[^`]*`|\{[^{}]*\})*\})*)`/gs
const looksLikeScript = /^\s*(#!|set -e)|^\s*(fi|done|esac)\b|^use strict;/m

/**
 * Finds scripts with more than ten lines in template strings. Short commands can be in the code;
 * longer scripts belong in guest/, where shellcheck, perl and luac check them.
 */
const findLongScripts = (text: string): string[] =>
  [...text.replace(comment, '').matchAll(template)]
    .filter(([, shCall, body = '']) => shCall !== undefined || looksLikeScript.test(body))
    .map(([, , body = '']) => body.trim())
    .filter((body) => body.split('\n').length > maxLines)

it('finds long scripts in template strings', () => {
  const lines = 'echo\n'.repeat(maxLines + 1)
  expect(findLongScripts(`const a = \`#!/bin/sh\n${lines}\``)).toHaveLength(1)
  expect(findLongScripts(`const a = String.raw\`#!/usr/bin/perl\n${lines}\``)).toHaveLength(1)
  expect(
    findLongScripts(`const a = \`\${b.map((c) => \`echo \${c}\`)}\nif true; then\n${lines}fi\``),
  ).toHaveLength(1)
  expect(findLongScripts(`machine.sh(\`${lines}\`)`)).toHaveLength(1)
  expect(findLongScripts(`const a = \`${lines}\``)).toHaveLength(0)
  expect(findLongScripts('machine.sh(`set -e\nreboot`)')).toHaveLength(0)
})

/** Generated from the table of commands, for the user's shell. */
const generated = ['cli/completion/bash.ts', 'cli/completion/zsh.ts']

it('finds none outside of guest/', () => {
  const violations = readdirSync(src, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts') && !generated.includes(name))
    .filter((name) => findLongScripts(readFileSync(join(src, name), 'utf8')).length > 0)
  expect(violations.sort()).toEqual([])
})
