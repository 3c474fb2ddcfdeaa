// The PATH of `npm test`. A test that needs another command fails even where that is installed.
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, realpathSync, symlinkSync } from 'node:fs'
import { delimiter, join, resolve } from 'node:path'

const coreutils = `
  [ base64 basename cat chgrp chmod chown cksum comm cp cut date dd df dirname du echo env expr
  false head id install ln ls mkdir mkfifo mktemp mv nice nohup nproc od paste printenv printf pwd
  readlink realpath rm rmdir seq sha256sum sha512sum sleep sort stat sync tac tail tee test timeout
  touch tr true truncate uname uniq wc whoami yes`

/** The rest of a Linux base system. Do not add a command that a user may have to install. */
const baseSystem = 'sh awk cmp diff find grep sed xargs tar gzip flock setsid setpriv'

const commands = `npm git ${baseSystem} ${coreutils}`.split(/\s+/)

/** @type {(command: string) => string | undefined} */
const findCommand = (command) => {
  const directories = (process.env.PATH ?? '').split(delimiter)
  return directories.map((directory) => resolve(directory, command)).find(existsSync)
}

/**
 * Creates a directory below `parent` with a link to each allowed command, and returns its path.
 * Its name depends on the links, so concurrent runs can share it and it is never out of date.
 * @type {(parent: string) => string}
 */
export const createBasePath = (parent) => {
  const links = new Map([['node', process.execPath]])
  for (const command of commands) {
    const path = findCommand(command)
    if (path) links.set(command, realpathSync(path))
  }

  const digest = createHash('sha256')
    .update(JSON.stringify([...links]))
    .digest('hex')
  const directory = resolve(parent, `path-${digest.slice(0, 12)}`)
  mkdirSync(directory, { recursive: true })

  for (const [command, target] of links) {
    try {
      symlinkSync(target, join(directory, command))
    } catch (error) {
      if (error.code !== 'EEXIST') throw error
    }
  }

  return directory
}
