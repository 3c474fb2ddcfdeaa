// Collects what the tasks of playbooks put on each host: files, commands and chart values. Each
// becomes a file for doctor's readers, whose origin is its template or its task.

import { posix } from 'node:path'
import type { SourceFile } from '../analyzer.js'
import { templateSuffix } from '../find-files.js'
import { getSourceLines } from '../formats/setting.js'
import { toYaml } from '../jinja/filters.js'
import { findRepeatedLines } from '../jinja/parse.js'
import type { RenderedText, Renderer } from '../jinja/render.js'
import { toText, type Value, withPlaceholders } from '../jinja/values.js'
import type { Inventory } from './inventory.js'
import type { TaskRun, TaskVisitor } from './playbook.js'
import type { Repository } from './repository.js'
import { freeForm, isCommandModule, type Task } from './task.js'
import type { LookUp } from './variables.js'
import type { LineRange } from './yaml.js'

/** Only what mentions one of these is rendered. */
export const relevantPattern =
  /haproxy|nginx|keepalived|vrrp|etcd|kube(adm|let|-|config)|k3s|rke2|k8sService|KUBERNETES_SERVICE|443|\/etc\/hosts|corosync|control-plane|check/i

/** A condition on one of these facts selects hosts, and doctor cannot tell which. */
const identityPattern = /hostname|nodename|fqdn|ipv4/

/** The arguments that hold the text of a file, a command, or the values of a chart. */
const inlineArguments = ['content', 'block', 'line', 'cmd', 'argv', 'values', 'definition']

const copyLines = (text: string): RenderedText => ({
  text,
  sourceLines: text.split('\n').map((_, index) => index + 1),
})

/** Undefined if the template is not supported. */
export const renderTemplateFile = (
  template: SourceFile,
  repository: Repository,
  renderer: Renderer,
  lookUp: LookUp,
): RenderedText | undefined => {
  const directory = posix.dirname(template.path)
  const directories = [directory, posix.dirname(directory)]

  return renderer.renderText(
    template.text,
    lookUp,
    (name) => repository.find(name, directories)?.text,
  )
}

export const toRenderedFile = (
  source: SourceFile,
  { text, sourceLines }: RenderedText,
  line = 1,
): SourceFile & Required<Pick<SourceFile, 'origin'>> => ({
  ...source,
  text,
  origin: {
    path: source.path,
    text: source.text,
    line,
    sourceLines,
    isFromAnsible: true,
    repeated: findRepeatedLines(source.text),
  },
})

/** Finds the lines of values that were written again as YAML, by their keys. */
const locateKeys = (text: string, file: SourceFile, { first, last }: LineRange): number[] => {
  const original = getSourceLines(file).slice(first - 1, last)
  return text.split('\n').map((line) => {
    const key = /\w+:/.exec(line)?.[0]
    const index = original.findIndex((candidate) => key && candidate.includes(key))
    return first + Math.max(0, index)
  })
}

export class Deployment implements TaskVisitor {
  /** The templates and files that some host gets. */
  readonly usedPaths = new Set<string>()
  /** Those whose task is skipped on some host. */
  readonly skippedPaths = new Set<string>()
  /** The lines of tasks that a rendered file replaces, by path. */
  readonly usedLines = new Map<string, Set<number>>()
  private readonly filesByKey = new Map<string, SourceFile>()
  private readonly filesByDestination = new Map<string, SourceFile>()

  constructor(
    private readonly repository: Repository,
    private readonly inventory: Inventory,
    private readonly renderer: Renderer,
  ) {}

  get files(): SourceFile[] {
    return [...this.filesByKey.values()]
  }

  handles({ module }: Task): boolean {
    return (
      isCommandModule(module) ||
      /^(template|copy|script|blockinfile|lineinfile|replace|helm|k8s)$/.test(module)
    )
  }

  visit(run: TaskRun): void {
    const { args, module } = run.task
    const destination = this.resolveText(args.get('dest') ?? args.get('path'), run)
    const inlineName = [...inlineArguments, ...(isCommandModule(module) ? [freeForm] : [])].find(
      (name) => args.has(name),
    )

    if (/^(blockinfile|lineinfile|replace)$/.test(module)) this.markEdited(run, destination)
    if (args.get('state') === 'absent' || args.get('remote_src')) return

    if (module === 'script' || !inlineName) this.addSourceFile(run, destination)
    else this.addInlineText(this.followVariable(run, inlineName), inlineName, destination)
  }

  private resolveText(value: Value, { lookUp }: TaskRun): string {
    return withPlaceholders(toText(this.renderer.resolve(value ?? '', lookUp)))
  }

  /** Undefined if the machine is not a known host of the inventory. */
  private findTarget(run: TaskRun): string | undefined {
    if (run.undecidedBy && identityPattern.test(run.undecidedBy.join())) return undefined

    const name = this.resolveText(run.task.definition.get('delegate_to'), run) || run.host.name
    return name && name !== 'localhost' && this.inventory.hosts.has(name) ? name : undefined
  }

  private markEdited(run: TaskRun, destination: string): void {
    const origin = this.filesByDestination.get(`${this.findTarget(run)} ${destination}`)?.origin
    if (origin && run.undecidedBy && destination !== '/etc/hosts') origin.isEditedLater = true
  }

  private add(run: TaskRun, rendered: SourceFile, destination: string): void {
    const host = this.findTarget(run)
    const name = destination.replace(/[^\w./-]+|\.\.+/g, '').replace(/^[./]+|[./-]+$/g, '')
    const path = `${rendered.path}/<${rendered.origin?.line}>/${name || 'part'}`
    const file = { ...rendered, host, path }

    // A loop adds one line or block after another to the same file.
    const previous = this.filesByKey.get(`${host} ${path}`)
    if (previous?.origin && file.origin && run.task.module.endsWith('infile')) {
      if (previous.text.includes(file.text)) return

      file.text = `${previous.text}\n${file.text}`
      file.origin.sourceLines = [previous, file].flatMap(({ origin }) => origin?.sourceLines ?? [])
    }

    this.filesByKey.set(`${host} ${path}`, file)
    this.filesByDestination.set(`${host} ${destination}`, file)
  }

  private addSourceFile(run: TaskRun, destination: string): void {
    const { args, module } = run.task
    const isTemplate = module === 'template' || args.has('template')
    const reference =
      args.get('src') ?? args.get('template') ?? args.get('cmd') ?? args.get(freeForm)
    const name = this.resolveText(reference, run)
    const directories = run.directories.flatMap((directory) => [
      posix.join(directory, isTemplate ? 'templates' : 'files'),
      directory,
    ])

    const source = this.repository.find(
      module === 'script' ? name.replace(/\s.*/s, '') : name,
      directories,
    )
    if (!source || !relevantPattern.test(`${destination} ${source.text}`)) return
    if (!run.undecidedBy) return void this.skippedPaths.add(source.path)

    const rendered = isTemplate
      ? renderTemplateFile(source, this.repository, this.renderer, run.lookUp)
      : undefined
    const baseName = posix.basename(source.path).replace(templateSuffix, '')
    const isDirectory = /(^|\/|\}\})$|^\/(tmp|root|etc\/(haproxy|keepalived|nginx))$/.test(
      destination,
    )
    const path = isDirectory ? posix.join(destination, baseName) : destination

    this.usedPaths.add(source.path)
    this.add(run, toRenderedFile(source, rendered ?? copyLines(source.text)), path)
  }

  private renderArgument({ task, lookUp }: TaskRun, name: string): RenderedText | undefined {
    const argument = task.args.get(name)
    const range = task.locateArgument(name)
    const isStructured = name === 'values' || argument instanceof Map

    if (isStructured) {
      const value = this.renderer.resolve(argument, lookUp)
      if (!(value instanceof Map)) return undefined

      const text = withPlaceholders(toYaml(value))
      return { text, sourceLines: locateKeys(text, task.file, range) }
    }

    const source = Array.isArray(argument) ? argument.join(' ') : toText(argument)
    const rendered = this.renderer.renderText(source, lookUp)
    const toFileLine = (line: number): number => range.first + (range.keepsLines ? line - 1 : 0)

    return rendered && { ...rendered, sourceLines: rendered.sourceLines.map(toFileLine) }
  }

  /** If an argument only names a variable with a block of text, findings belong in that block. */
  private followVariable(run: TaskRun, name: string): TaskRun {
    const argument = run.task.args.get(name)
    const variable = /^\{\{ *(\w+) *\}\}\s*$/.exec(String(argument))?.[1]
    if (!variable) return run

    const value = this.resolveText(argument, run).trim()
    const block = this.repository
      .findLiteralBlocks(variable)
      .find(({ text }) => this.resolveText(text, run).trim() === value)
    if (!block) return run

    const { file, text, range } = block
    const args = new Map([[name, text]])
    return { ...run, task: { ...run.task, file, args, locateArgument: () => range } }
  }

  private addInlineText(run: TaskRun, name: string, destination: string): void {
    const { file, module } = run.task
    const rendered = run.undecidedBy && this.renderArgument(run, name)
    if (rendered === undefined) return

    const { first, last } = run.task.locateArgument(name)
    const lines = this.usedLines.get(file.path) ?? new Set()
    for (let line = first; line <= last; line++) lines.add(line)
    this.usedLines.set(file.path, lines)
    if (!rendered || !relevantPattern.test(`${destination} ${rendered.text}`)) return

    const path = destination || (isCommandModule(module) ? 'command.sh' : 'values.yaml')
    this.add(run, toRenderedFile(file, rendered, first), path)
  }
}
