/**
 * The moves between log directories that this broker was asked for, or finds half-done when it
 * starts: one at a time, throttled, tried again when a directory failed to take it. A move ends when the
 * controller has the new directory: only then does the old log go.
 */
import { type DirectoryId } from '../../base/id.ts'
import { StorageFault } from '../ports/fault.ts'
import { type Clock } from '../ports/clock.ts'
import { type Telemetry } from '../ports/telemetry.ts'
import { Bell } from '../runtime/bell.ts'
import { type LogDirectories } from '../storage/log-directories.ts'
import { partitionKey } from '../../core/replica/fetch-plan.ts'
import { type HostedPartition } from './hosted-partition.ts'
import { moveLog } from './log-move.ts'

export interface LogMovesParts {
  readonly clock: Clock
  readonly telemetry: Telemetry
  readonly directories: LogDirectories
  readonly find: (key: string) => HostedPartition | undefined
  /** Bytes a second to copy at most; below 0: no limit. */
  readonly bytesPerSecondMax: () => number
  /** Waits until the controller has the directory that the log is in; false when the partition goes or `signal` aborts first. */
  readonly placed: (hosted: HostedPartition, signal: AbortSignal) => Promise<boolean>
  /** A log lives in another directory now, or was held for a moment. */
  readonly moved: (hosted: HostedPartition) => void
}

const retryMs = 1000

export class LogMoves {
  readonly #parts: LogMovesParts
  readonly #wanted = new Map<string, DirectoryId>()
  readonly #changed = new Bell()
  /** Partitions that were here: one that is not found any more is gone, and its move with it. */
  readonly #met = new Set<string>()

  constructor(parts: LogMovesParts) {
    this.#parts = parts
    for (const { to, ...id } of parts.directories.arriving())
      this.#wanted.set(partitionKey(id), to.directoryId)
  }

  /** Moves a log, soon; to the directory where it is: gives up its move. */
  request(hosted: HostedPartition, to: DirectoryId): void {
    const isThere = hosted.log.home().directoryId === to && !hosted.isHeld()
    if (this.#wanted.get(hosted.key) !== to) hosted.copyInStep = undefined
    if (isThere) this.#wanted.delete(hosted.key)
    else this.#wanted.set(hosted.key, to)
    this.#met.add(hosted.key)
    this.#changed.ring()
  }

  /** Whether the partition's log is to go to another directory. */
  isWanted(key: string): boolean {
    return this.#wanted.has(key)
  }

  /** Moves until `signal` aborts. To be called once the broker serves: old images host and release partitions that are to stay. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#parts
    await this.#dropHandedOver(signal)
    while (!signal.aborted) {
      let hasFailed = false
      for (const [key, to] of [...this.#wanted])
        if (!(await this.#tryOne(key, to, signal))) hasFailed = true
      await this.#dropUnwanted()
      if (this.#wanted.size === 0) await this.#changed.wait({ signal })
      else if (hasFailed) await this.#changed.wait({ signal, timeout: { clock, ms: retryMs } })
    }
  }

  /** False when it has to be tried again later. */
  async #tryOne(key: string, id: DirectoryId, signal: AbortSignal): Promise<boolean> {
    const { clock, directories, telemetry, find, placed, moved, bytesPerSecondMax } = this.#parts
    const hosted = find(key)
    const to = directories.withId(id)
    const hasCopy = (): boolean => directories.arriving().some((copy) => partitionKey(copy) === key)
    if (hosted === undefined && (this.#met.delete(key) || !hasCopy()))
      return this.#wanted.delete(key)
    if (hosted === undefined || to === undefined) return false
    this.#met.add(key)
    // A move back would put its copy in the place of the old log.
    if (!(await placed(hosted, signal))) return true
    const isWanted = (): boolean =>
      !signal.aborted && !hosted.isDropped() && this.#wanted.get(key) === id
    const fields = { topic: hosted.topicName, partition: hosted.partition, to: to.path }
    telemetry.log('info', 'log-move-started', fields)
    try {
      await hosted.compaction
      const isMoved = await moveLog({
        directories,
        hosted,
        to,
        isWanted,
        bytesPerSecondMax,
        admit: async (ms) => this.#changed.wait({ signal, timeout: { clock, ms } }),
        released: () => {
          moved(hosted)
        },
      })
      if (!isMoved) return true
      // It may be wanted elsewhere by now.
      if (this.#wanted.get(key) === id) this.#wanted.delete(key)
      telemetry.log('info', 'log-moved', fields)
      if (await placed(hosted, signal)) await directories.dropLeft(hosted.log)
      return true
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      telemetry.log('warn', 'log-move-failed', { ...fields, cause })
      return false
    }
  }

  /** Drops the old logs of moves that the process before has made. Those of a partition that has left go with its stray log. */
  async #dropHandedOver(signal: AbortSignal): Promise<void> {
    const { directories, telemetry, find, placed } = this.#parts
    for (const { topicId, partition } of directories.handedOver()) {
      const hosted = find(partitionKey({ topicId, partition }))
      if (hosted === undefined || !(await placed(hosted, signal))) continue
      try {
        await directories.dropLeft(hosted.log)
      } catch (cause) {
        if (!(cause instanceof StorageFault)) throw cause
        telemetry.log('warn', 'log-not-dropped', { topicId, partition, cause })
      }
    }
  }

  /** Drops the copies of moves that were given up. */
  async #dropUnwanted(): Promise<void> {
    const { directories, telemetry } = this.#parts
    for (const { to, copy, ...id } of directories.arriving()) {
      if (this.#wanted.get(partitionKey(id)) === to.directoryId) continue
      try {
        await to.dropCopy(id, copy)
      } catch (cause) {
        if (!(cause instanceof StorageFault)) throw cause
        telemetry.log('warn', 'log-not-dropped', { ...id, cause })
      }
    }
  }
}
