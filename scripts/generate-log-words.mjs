// Writes src/log-filter/words.ts: the words that occur in the messages of the components. It reads
// their code from Go's module cache. The arguments are the binaries of those that are written in C.
// Without arguments, it prints the command.
import { execFileSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { instructions, listPinnedModules, renderHeader } from './log-word-modules.mjs'

const root = join(import.meta.dirname, '..')

const [moduleCache, goRoot] = execFileSync('go', ['env', 'GOMODCACHE', 'GOROOT'], {
  encoding: 'utf8',
}).split('\n')

const binaries = process.argv.slice(2)
const pinnedModules = listPinnedModules()

// Otherwise the words of a component would be lost without notice.
const missing = [...pinnedModules.map((module) => join(moduleCache, module)), ...binaries].filter(
  (path) => !existsSync(path),
)
if (missing.length > 0 || binaries.length === 0) {
  console.error([...missing.map((path) => `${path} is missing.`), instructions].join('\n'))
  process.exit(2)
}

const modules = [
  'k8s.io',
  'go.etcd.io',
  'github.com/containerd',
  'github.com/coredns',
  'github.com/spf13',
]

const goPackages = ['context', 'crypto/tls', 'crypto/x509', 'flag', 'net', 'os']

const skipped =
  /^(?:test|e2e|fake|example|vendor|hack|kubectl|zz_|log-filter|page$)|_test\.go$|_windows\.go$|\.pb\.go$/

const goMessage =
  /(?:\.(?:Info|Warn|Error|Fatal|Panic|New)\w*|panic(?:\(fmt\.Sprintf)?)\((?:[\w.]+, )*\s*"((?:[^"\\\n]|\\.)*)"/g

const ownMessage = /['"`]([^'"`\n]+ [^'"`\n]+)['"`]/g
const binaryMessage = /\0([ -~]{12,})\n?(?=\0)/g
const wholeWord = /(?<=^|[\s("])[a-z]+(?:['/_-][a-z]+){0,4}(?=[.,:;)"!?]*(?:\s|$))/g

/** Words of messages that are also popular as passwords. */
const passwords = [
  'admin',
  'administrator',
  'changeme',
  'demo',
  'example',
  'foo',
  'guest',
  'hello',
  'root',
  'welcome',
]

const listFiles = (directory) =>
  readdirSync(directory, { withFileTypes: true })
    .filter((entry) => !skipped.test(entry.name))
    .flatMap((entry) =>
      entry.isDirectory() ? listFiles(join(directory, entry.name)) : join(directory, entry.name),
    )

const findWords = (files, message, minimumCount = 1) => {
  const counts = new Map()

  for (const file of files) {
    for (const [, text] of readFileSync(file, 'latin1').matchAll(message)) {
      if (!text.includes(' ')) continue
      const words = text.replaceAll('\\n', ' ').toLowerCase().match(wholeWord) ?? []
      for (const word of words) counts.set(word, (counts.get(word) ?? 0) + 1)
    }
  }

  return [...counts.keys()].filter((word) => counts.get(word) >= minimumCount)
}

const goDirectories = [
  ...modules.map((name) => join(moduleCache, name)),
  ...goPackages.map((name) => join(goRoot, 'src', name)),
]

const goFiles = goDirectories.flatMap(listFiles).filter((file) => file.endsWith('.go'))
const ownFiles = ['src', 'guest'].flatMap((name) => listFiles(join(root, name)))

const systemErrors = ['syscall/zerrors_linux_amd64.go', 'runtime/panic.go'].map((name) =>
  join(goRoot, 'src', name),
)

const words = new Set([
  ...findWords(goFiles, goMessage),
  ...findWords([...ownFiles, ...systemErrors], ownMessage),
  ...findWords(binaries, binaryMessage, 2),
])

for (const password of passwords) words.delete(password)

const lines = [...words]
  .sort()
  .join(' ')
  .replace(/(.{1,140})(?: |$)/g, '$1\n')

writeFileSync(
  join(root, 'src/log-filter/words.ts'),
  `${renderHeader(pinnedModules)}\nexport const messageWords: string = \`\n${lines}\`\n`,
)
