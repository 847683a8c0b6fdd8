/**
 * Limits how long a stopping node waits for each of its steps. A step that waits for a hung disk is left behind, so that
 * the other directories still close cleanly. A directory that has hung meanwhile is never closed, because work on it may
 * resume: its next start recovers it as after a crash.
 */
import { type Settings } from '../config/settings.ts'
import { type Ports } from '../ports/ports.ts'
import { Notifier } from '../runtime/notifier.ts'
import { describeHang } from '../runtime/disk-hang.ts'
import { type LogDirectory } from '../log/storage/log-directory.ts'
import { type DirectoryIo } from './io/directory-io.ts'

/** While a disk hangs, a step gets this long for its work on the other directories. */
const hungGraceMs = 2000

/** The time that the transfer of leaderships does not use is left for closing. */
export function shutdownMsMax(settings: Settings): number {
  return settings['controlled.shutdown.timeout.ms'] + settings['shutdown.close.timeout.ms']
}

export class ShutdownDeadline {
  readonly #ports: Pick<Ports, 'clock' | 'telemetry'>
  readonly #io: DirectoryIo
  readonly #deadlineAtMs: number
  readonly #unfinished: string[] = []
  /** By directory, the operation that hung when a step was left behind. */
  readonly #hung = new Map<string, string>()

  constructor(ports: Pick<Ports, 'clock' | 'telemetry'>, io: DirectoryIo, timeoutMs: number) {
    this.#ports = ports
    this.#io = io
    this.#deadlineAtMs = ports.clock.nowMs() + timeoutMs
  }

  /** Waits for a step until the deadline, or briefly while any directory hangs. */
  async step(name: string, work: Promise<unknown> | undefined): Promise<void> {
    const { clock } = this.#ports
    let graceEndsAtMs = Infinity
    await this.#wait(name, work, () => {
      const isHung = this.#io.hungOperations().length > 0
      graceEndsAtMs = isHung ? Math.min(graceEndsAtMs, clock.nowMs() + hungGraceMs) : Infinity
      return graceEndsAtMs
    })
  }

  /** Closes a directory, which marks it clean, unless it hangs or the deadline has passed. Returns whether it did. */
  async close(directory: Pick<LogDirectory, 'path' | 'close'>): Promise<boolean> {
    const { path } = directory
    const limitAtMs = (): number =>
      this.#hung.has(path) || this.#io.hangOf(path).isHung() ? -Infinity : Infinity
    if (this.#ports.clock.nowMs() < Math.min(this.#deadlineAtMs, limitAtMs()))
      return this.#wait(path, directory.close(), limitAtMs)
    this.#leave(path)
    return false
  }

  /** Logs what was left behind. Returns true if there is nothing. */
  finish(): boolean {
    if (this.#unfinished.length === 0) return true
    const fields = { unfinished: this.#unfinished, hung: [...this.#hung.values()] }
    this.#ports.telemetry.log('error', 'shutdown-incomplete', fields)
    return false
  }

  async #wait(
    name: string,
    work: Promise<unknown> | undefined,
    limitAtMs: () => number,
  ): Promise<boolean> {
    if (work === undefined) return true
    const { clock } = this.#ports
    const changes = this.#io.directories().map(({ hang }) => hang.changed)
    const ended = new Notifier()
    const finished = work.then(() => true)
    try {
      for (;;) {
        const ms = Math.min(this.#deadlineAtMs, limitAtMs()) - clock.nowMs()
        const timeout = { clock, ms: Math.max(0, ms) }
        const changed = Notifier.any([ended, ...changes], { timeout }).then(() => false)
        if (await Promise.race([finished, changed])) return true
        if (ms <= 0) break
      }
    } finally {
      ended.notify()
    }
    this.#leave(name)
    return false
  }

  #leave(name: string): void {
    this.#unfinished.push(name)
    for (const hung of this.#io.hungOperations()) this.#hung.set(hung.directory, describeHang(hung))
  }
}
