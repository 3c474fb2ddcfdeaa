import { randomUUID } from 'node:crypto'
import { EventEmitter } from 'node:events'
import { sha256 } from '../../../src/base/sha256.js'

const rebootMs = 1500

export const versionsPath = '/usr/local/share/quorate/versions'

export interface File {
  content: Buffer
  digest: string
}

/**
 * A worker host in memory: its files, units, images and power. Emits `power-off`, and
 * `kubelet-started`.
 */
export class Host extends EventEmitter {
  readonly files = new Map<string, File>()
  readonly images = new Set<string>()
  readonly enabledUnits = new Set<string>()
  /** For each unit that runs, the file from which its binary was started, if it has one. */
  readonly activeUnits = new Map<string, File | undefined>()

  /** Undefined while the host is off. */
  bootId: string | undefined = randomUUID()
  bootedAtMs = Date.now()
  reboots = 0
  /** The version of the kubelet that runs, or ran last. */
  kubeletVersion: string | undefined
  /** Whether kube-proxy has started since the boot. Its rules outlive it. */
  hasServiceRules = false
  /** What a pod on this host gets from a name or an address. */
  connectFromPod: (target: string) => string | Error = () => new Error('no route to host')
  /** After a reboot, the host stays off until `powerOn`. */
  staysOff = false

  constructor(
    readonly name: string,
    readonly address: string,
    readonly zone: string,
  ) {
    super()
    this.setMaxListeners(0)
  }

  get runsKubelet(): boolean {
    return this.activeUnits.has('kubelet.service')
  }

  read(path: string): string | undefined {
    return this.files.get(path)?.content.toString()
  }

  /** Returns whether the content has changed. */
  write(path: string, content: Buffer | string): boolean {
    const digest = sha256(content)
    if (this.files.get(path)?.digest === digest) return false

    this.files.set(path, { content: Buffer.from(content), digest })
    return true
  }

  /** The path itself if it is a file, or the files below it. */
  list(path: string): string[] {
    if (this.files.has(path)) return [path]
    return [...this.files.keys()].filter((other) => other.startsWith(`${path}/`))
  }

  remove(path: string): void {
    for (const file of this.list(path)) this.files.delete(file)
  }

  move(from: string, to: string): void {
    this.files.set(to, this.files.get(from))
    this.files.delete(from)
  }

  /** Whether the unit runs a binary that has been replaced since. */
  isOutdated(unit: string): boolean {
    return this.activeUnits.has(unit) && this.activeUnits.get(unit) !== this.findBinary(unit)
  }

  restart(unit: string): void {
    this.activeUnits.set(unit, this.findBinary(unit))
    if (unit !== 'kubelet.service') return

    this.kubeletVersion = /^kubelet (\S+)/m.exec(this.read(versionsPath))[1]
    this.emit('kubelet-started')
  }

  reboot(): void {
    this.bootId = undefined
    this.hasServiceRules = false
    this.activeUnits.clear()
    this.reboots++
    this.emit('power-off')

    if (!this.staysOff) setTimeout(() => this.powerOn(), rebootMs)
  }

  powerOn(): void {
    this.bootId = randomUUID()
    this.bootedAtMs = Date.now()
    for (const unit of this.enabledUnits) this.restart(unit)
  }

  private findBinary(unit: string): File | undefined {
    return this.files.get(`/usr/local/bin/${unit.replace('.service', '')}`)
  }
}
