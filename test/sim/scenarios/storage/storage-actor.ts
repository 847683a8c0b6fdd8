/**
 * Drives one log in a storage seed. It appends, reads, truncates, drops and recreates the log at random, and reports
 * each request and acknowledgement to the model. It ends with its process.
 */
import { compareBytes, concatBytes } from '../../../../src/base/bytes.ts'
import { epoch, offset, type Offset } from '../../../../src/base/id.ts'
import { releaseSlice, trackBuffer } from '../../../../src/base/buffer-refcount.ts'
import { type Random } from '../../../../src/base/random.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { StorageFault } from '../../../../src/ports/fault.ts'
import { type LogDirectory } from '../../../../src/log/storage/log-directory.ts'
import { sizeOnlyPolicy } from '../../../../src/log/storage/log-policy.ts'
import { type PartitionLog } from '../../../../src/log/storage/partition-log.ts'
import { drawKeyedBatch, firstMismatch, recordsFrom } from './compacted-log.ts'
import { checkTimestamps } from './log-query-checks.ts'
import { producersAfter, type LogModel } from './log-model.ts'
import { createBatch, createLog, partition, topicOf } from './storage-fixture.ts'
import { eraseWholeBatches } from './erasure-checks.ts'

/** Fraction of steps in which an actor compacts, if its log is compacted. */
const compactShare = 0.06
/** Fraction of reads that look up a timestamp. */
const seekShare = 0.1
/** Fraction of steps in which an actor starts an erasure pass, which runs beside its next steps. */
const eraseShare = 0.1

/** The parts of a model that an actor uses. */
export type ActorModel = Pick<
  LogModel,
  | 'index'
  | 'flush'
  | 'presence'
  | 'begin'
  | 'append'
  | 'acknowledge'
  | 'truncate'
  | 'restart'
  | 'confirmChange'
  | 'keepOnlyNewest'
  | 'bytesFrom'
  | 'offsetAt'
  | 'moveStart'
  | 'epoch'
  | 'isModeKnown'
> &
  Partial<Pick<LogModel, 'compacted' | 'checkProducers' | 'needsProducers'>>

export interface ActorDeps {
  readonly sleep: (ms: number) => Promise<void>
  readonly directory: LogDirectory
  readonly model: ActorModel
  readonly random: Random
  readonly segmentBytes: number
  /** Required for compacted logs. */
  readonly clock?: Clock
  /** Increments a named counter. */
  readonly count: (what: string) => void
  readonly onViolation: (message: string) => void
  /** Whether an injected fault has failed a file operation of this process. */
  readonly hasFaultOccurred: () => boolean
  /** Whether the log is a metadata log, which is never dropped and keeps its flush mode. */
  readonly isMetadata: boolean
}

/** Drives a log until `isStopped` is set or an injected fault fails an operation. */
export class StorageActor {
  readonly #deps: ActorDeps
  /** Random stream that only compacted logs use. */
  readonly #keyedRandom: Random
  /** Random stream for secondary decisions, which must not shift the main stream. */
  readonly #auxiliaryRandom: Random
  /** Random stream that decides which appends bypass the page cache. Undefined if none do. */
  readonly #cacheRandom: Random | undefined
  /** Undefined if this actor starts no erasure passes. */
  readonly #erasureRandom: Random | undefined
  #erasing: Promise<void> | undefined
  #epoch = 0
  #tag = 0
  #wasTruncated = false
  isStopped = false

  constructor(deps: ActorDeps) {
    this.#deps = deps
    this.#keyedRandom = deps.random.fork('keyed')
    this.#auxiliaryRandom = deps.random.fork('beside')
    const erasureRandom = deps.random.fork('erasure')
    this.#erasureRandom = erasureRandom.chance(0.2) ? erasureRandom : undefined
    const cacheRandom = deps.random.fork('cache')
    this.#cacheRandom = cacheRandom.chance(0.4) ? cacheRandom : undefined
  }

  /** Resolves when the actor has been stopped or an operation has failed. */
  async run(): Promise<void> {
    const { model, onViolation, hasFaultOccurred } = this.#deps
    try {
      let log = await this.#open()
      this.#epoch = Math.max(log.lastEpoch() ?? 0, model.epoch)
      while (!this.isStopped) {
        log = await this.#step(log)
        this.#checkProducers(log)
      }
    } catch (cause) {
      if (cause instanceof StorageFault && cause.code !== 'corrupt' && hasFaultOccurred()) return
      onViolation(
        `log ${model.index}: ${cause instanceof Error ? (cause.stack ?? '') : String(cause)}`,
      )
    }
  }

  async #open(): Promise<PartitionLog> {
    const { directory, model, segmentBytes } = this.#deps
    if (model.presence === 'gone') {
      model.begin()
      model.presence = 'maybe'
    }
    const log = await createLog(directory, model.index, model.flush, segmentBytes)
    model.presence = 'there'
    return log
  }

  async #step(log: PartitionLog): Promise<PartitionLog> {
    const { random, sleep, isMetadata, model } = this.#deps
    if (model.compacted !== undefined && this.#keyedRandom.chance(compactShare)) {
      await this.#compact(log)
      return log
    }
    if (!isMetadata && this.#erasureRandom?.chance(eraseShare) === true)
      this.#erasing ??= this.#erase()
    const draw = random.next()
    if (draw < 0.6) await this.#append(log)
    else if (draw < 0.83) await (this.#shouldSeek() ? this.#seek(log) : this.#read(log))
    else if (draw < 0.9) await sleep(random.next() * 30)
    else if (draw < 0.94 && !isMetadata) await this.#moveStart(log)
    else if (draw < 0.97) await this.#truncate(log)
    else if (draw < 0.98) await this.#restart(log)
    else if (isMetadata || model.compacted !== undefined) return log
    else if (draw < 0.99) await this.#toggleFlushMode(log)
    else return this.#drop(log)
    return log
  }

  async #erase(): Promise<void> {
    const { directory, count, onViolation } = this.#deps
    try {
      count((await eraseWholeBatches(directory)).length === 0 ? 'erasures' : 'erasures interrupted')
    } catch (cause) {
      onViolation(`erasure: ${cause instanceof Error ? (cause.stack ?? '') : String(cause)}`)
    }
    this.#erasing = undefined
  }

  /** Runs a few concurrent appends of mixed sizes. */
  async #append(log: PartitionLog): Promise<void> {
    const { model, random, count } = this.#deps
    if (random.chance(0.03)) this.#epoch += 1
    log.setRarelyRead(this.#cacheRandom?.chance(0.8) === true)
    const appended: Promise<void>[] = []
    for (let left = 1 + random.below(4); left > 0; left--) {
      this.#tag += 1
      const base = log.endOffset()
      const bytes = random.chance(0.15) ? 3000 + random.below(9000) : 20 + random.below(900)
      const spec = {
        base,
        tag: `${model.index}.${this.#tag}.${random.below(1000)} `,
        bytes,
        count: 1 + random.below(3),
        epoch: this.#epoch,
        timestampMs: base + this.#auxiliaryRandom.below(50),
      }
      const batch =
        model.compacted === undefined ? createBatch(spec) : drawKeyedBatch(spec, this.#keyedRandom)
      model.epoch = this.#epoch
      // Like a received frame, it is freed once the log and all readers have released it.
      const frame = batch.slice()
      trackBuffer(frame.buffer, [frame])
      const durable = log.append(frame)
      const end = log.endOffset()
      if (end > base) model.append(base, end, batch)
      appended.push(
        durable.then((durableEnd) => {
          if (durableEnd < end)
            this.#deps.onViolation(
              `an append up to ${end} was acknowledged only up to ${durableEnd}`,
            )
          model.acknowledge(end)
          count('acknowledged')
        }),
      )
    }
    if (random.chance(0.5)) appended.push(this.#read(log))
    const results = await Promise.allSettled(appended)
    for (const result of results) if (result.status === 'rejected') throw result.reason
    if (this.#auxiliaryRandom.chance(0.1)) this.#saveProducers(log)
  }

  /** Saves a producer snapshot. The last batch stands in for the producer state. */
  #saveProducers(log: PartitionLog): boolean {
    const endOffset = log.endOffset()
    const lastEpoch = log.lastEpoch()
    if (lastEpoch === undefined) return false
    const bytes = producersAfter(this.#deps.model.bytesFrom(endOffset - 1))
    log.saveProducers({ endOffset, epoch: lastEpoch, bytes })
    return true
  }

  #checkProducers(log: PartitionLog): void {
    const { model, onViolation } = this.#deps
    const snapshot = log.producersSnapshot()
    const reason = snapshot && model.checkProducers?.(snapshot)
    if (reason !== undefined) onViolation(`log ${model.index}: ${reason}`)
  }

  #shouldSeek(): boolean {
    return this.#deps.model.compacted === undefined && this.#auxiliaryRandom.chance(seekShare)
  }

  async #seek(log: PartitionLog): Promise<void> {
    const { model, onViolation, count } = this.#deps
    const from = model.offsetAt(this.#auxiliaryRandom.next())
    const reason = await checkTimestamps(
      log,
      { from, appended: model.bytesFrom(from) },
      this.#auxiliaryRandom,
    )
    if (reason !== undefined) onViolation(`log ${model.index}: ${reason}`)
    count('seeks')
  }

  /**
   * Reads concurrently with `change`. The read must return the old batches or be rejected, and must not report
   * corruption.
   */
  async #readDuring(log: PartitionLog, change: () => Promise<void>): Promise<void> {
    const { model, onViolation, sleep } = this.#deps
    const from = offset(model.offsetAt(this.#auxiliaryRandom.next()))
    const expected = model.bytesFrom(from)
    const pauseMs = this.#auxiliaryRandom.next() * 4
    const read = async (): Promise<void> => {
      await sleep(pauseMs)
      const { slices } = await log.read({ from, bytesMax: 20_000 })
      if (!this.#matchesModel(concatBytes(slices), expected, from))
        onViolation(`log ${model.index}: wrong bytes from ${from} during a truncation`)
    }
    const reading = this.#auxiliaryRandom.chance(0.4) ? read().catch(assertNotCorrupt) : undefined
    await change()
    await reading
  }

  #matchesModel(bytes: Uint8Array, expected: Uint8Array, from: Offset): boolean {
    if (this.#deps.model.compacted === undefined)
      return compareBytes(bytes, expected.subarray(0, bytes.length)) === 0
    return firstMismatch(recordsFrom(expected, from), recordsFrom(bytes, from)) === undefined
  }

  async #read(log: PartitionLog): Promise<void> {
    const { model, random, onViolation, count } = this.#deps
    const from = offset(
      model.offsetAt(random.chance(0.5) ? random.next() : 1 - random.next() * 0.1),
    )
    const read = await log.read({ from, bytesMax: 200 + random.below(20_000) })
    const bytes = concatBytes(read.slices)
    const enoughBytes = model.compacted === undefined ? bytes.length : Infinity
    if (!this.#matchesModel(bytes, model.bytesFrom(from, enoughBytes), from))
      onViolation(`log ${model.index}: wrong bytes from ${from}`)
    if (bytes.length === 0 && from < log.endOffset())
      onViolation(`log ${model.index}: nothing at ${from} of ${log.endOffset()}`)
    read.slices.forEach(releaseSlice)
    count('reads')
  }

  async #truncate(log: PartitionLog): Promise<void> {
    const { model, random, onViolation, count } = this.#deps
    const drawn = model.offsetAt(random.chance(0.3) ? random.next() : 1 - random.next() * 0.2)
    const target = offset(Math.max(drawn, model.compacted?.compactedTo ?? 0))
    if (target >= log.endOffset()) return
    this.#wasTruncated = true
    let end = 0
    await this.#readDuring(log, async () => {
      end = model.truncate(target)
      await log.truncateTo(target)
    })
    if (log.endOffset() !== end) onViolation(`truncated to ${log.endOffset()}, not ${end}`)
    model.confirmChange()
    this.#epoch = Math.max(this.#epoch, log.lastEpoch() ?? 0) + 1
    count('truncations')
  }

  /** Advances the log start, often to the log end, concurrently with appends and reads. */
  async #moveStart(log: PartitionLog): Promise<void> {
    const { model, random, onViolation, count } = this.#deps
    const isAll = random.chance(0.2)
    const at = offset(isAll ? log.endOffset() : model.offsetAt(random.next()))
    this.#wasTruncated = true
    // After this, the deleted batches can no longer be read.
    const isSaved = this.#auxiliaryRandom.chance(0.5) && this.#saveProducers(log)
    model.moveStart(at)
    const work = [log.startAt(at)]
    if (random.chance(0.7)) work.push(this.#append(log))
    for (const result of await Promise.allSettled(work))
      if (result.status === 'rejected') throw result.reason
    if (log.startOffset() < at) onViolation(`starts at ${log.startOffset()}, not ${at}`)
    model.confirmChange()
    if (isSaved) model.needsProducers?.()
    count('start moves')
  }

  /** Compacts concurrently with appends and reads. */
  async #compact(log: PartitionLog): Promise<void> {
    const { model, count, clock } = this.#deps
    if (model.compacted === undefined || clock === undefined) return
    const before = log.segments()
    const compacted = model.compacted
      .compact(log, clock, this.#erasureRandom?.chance(0.5) === true)
      .catch((cause: unknown) => {
        // A truncation or an advance of the log start may delete segments while compaction is reading them.
        if (!this.#wasTruncated || !(cause instanceof StorageFault) || cause.code !== 'closed')
          throw cause
        count('compactions aborted')
      })
    const work = [compacted]
    if (this.#keyedRandom.chance(0.7)) work.push(this.#append(log))
    for (const result of await Promise.allSettled(work))
      if (result.status === 'rejected') throw result.reason
    count('compactions')
    if (sumOf(log.segments()) < sumOf(before)) count('compactions to less')
  }

  async #restart(log: PartitionLog): Promise<void> {
    const { model, random, count } = this.#deps
    const at = offset(log.endOffset() + random.below(100))
    this.#wasTruncated = true
    await this.#readDuring(log, async () => {
      model.restart(at)
      await log.restartAt(at)
    })
    model.confirmChange()
    this.#epoch = Math.max(this.#epoch, log.lastEpoch() ?? epoch(0)) + 1
    count('restarts')
  }

  async #toggleFlushMode(log: PartitionLog): Promise<void> {
    const { model, count } = this.#deps
    const mode = model.flush === 'ack' ? 'interval' : 'ack'
    // Until the change is acknowledged, only the weaker guarantee holds.
    model.flush = 'interval'
    const wasKnown = model.isModeKnown
    model.isModeKnown = false
    await log.configure(sizeOnlyPolicy(mode, this.#deps.segmentBytes))
    model.flush = mode
    // A log that was already in that mode had nothing to checkpoint.
    if (wasKnown) model.keepOnlyNewest()
    else model.confirmChange()
    model.isModeKnown = true
    count('flush-changes')
  }

  async #drop(log: PartitionLog): Promise<PartitionLog> {
    const { directory, model, count } = this.#deps
    model.presence = 'maybe'
    await this.#readDuring(log, async () => directory.dropLog(topicOf(model.index), partition))
    model.presence = 'gone'
    model.epoch = 0
    this.#epoch = 0
    count('drops')
    return this.#open()
  }
}

function sumOf(segments: readonly { readonly bytes: number }[]): number {
  return segments.reduce((sum, { bytes }) => sum + bytes, 0)
}

/** A read of truncated batches may be rejected, but not as corrupt. */
function assertNotCorrupt(cause: unknown): void {
  if (!(cause instanceof StorageFault) || cause.code === 'corrupt') throw cause
}
