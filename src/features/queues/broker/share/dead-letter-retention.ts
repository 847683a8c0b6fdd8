/**
 * Finds the oldest dead-letter record of a partition that is neither retried nor deleted, so that retention spares it.
 * Users name and create these topics, so a leader recognizes one as `admin.deadLetters` does: by its name, by its
 * `.settled` topic, or by its first record. Any other topic costs one read before each deletion.
 */
import { MalformedBytesError } from '../../../../base/bytes.ts'
import { offset, partitionIndex } from '../../../../base/id.ts'
import { topicResource } from '../../../../config/effective-config.ts'
import { originsKey, parseOrigins } from '../../../../config/record-origins.ts'
import { retainDeadLettersKey } from '../../../../config/settings/topic-settings.ts'
import { isDeadLetterName, settledTopic } from '../../../../cluster/ownership/core/names.ts'
import { batchBytes, nextOffset } from '../../../../protocol/core/record/batch-header.ts'
import {
  headerCountMax,
  type RecordCursor,
  type RecordView,
} from '../../../../protocol/core/record/batch-reader.ts'
import { readDeadLetter } from '../../../../protocol/core/record/dead-letter-headers.ts'
import { decodeHandledRanges, HandledOffsets } from '../../core/handled-dead-letters.ts'
import { type Leader } from '../../../../log/partitions/core/leader.ts'
import { type HostedPartition } from '../../../../log/partitions/hosted-partition.ts'
import { openBatch } from '../../../../ports/compressor.ts'
import { StorageFault } from '../../../../ports/fault.ts'
import { sleep } from '../../../../runtime/sleep.ts'
import { TimeSlicer } from '../../../../runtime/time-slicer.ts'
import { readCommitted, type ScanDeps } from './counts/scan-records.ts'
import { type BacklogDeps } from './share-backlogs.ts'

export type DeadLetterRetentionDeps = BacklogDeps & ScanDeps

interface Inspection {
  readonly leader: Leader | undefined
  /** No record below this offset needs to be kept. */
  clearedTo: number
  /** Retention would delete the records below this offset. */
  dueTo: number
  isDeadLetterTopic: boolean
}

/** Where a search has ended. Only a `failed` one would not get further later. */
interface Search {
  readonly at: number
  readonly status: 'found' | 'none' | 'pending' | 'failed'
}

/** The time for one partition in one retention check. The next check continues. */
const inspectionMsMax = 5000
const pollMs = 50
const fetchBytesMax = 1024 * 1024

export class DeadLetterRetention {
  readonly #deps: DeadLetterRetentionDeps
  readonly #inspections = new WeakMap<HostedPartition, Inspection>()

  constructor(deps: DeadLetterRetentionDeps) {
    this.#deps = deps
  }

  /** The offset from which records must stay for now. `inspect` may raise it towards `dueTo`. */
  spareFrom(hosted: HostedPartition, dueTo: number): number {
    if (hosted.isInternal || this.#overridesOf(hosted)[retainDeadLettersKey] === 'false')
      return Infinity
    const leader = hosted.state.leader()
    let known = this.#inspections.get(hosted)
    if (known === undefined || known.leader !== leader)
      known = { leader, clearedTo: 0, dueTo, isDeadLetterTopic: false }
    known.dueTo = dueTo
    this.#inspections.set(hosted, known)
    return known.clearedTo
  }

  isDeadLetterTopic(hosted: HostedPartition): boolean {
    return this.#inspections.get(hosted)?.isDeadLetterTopic === true
  }

  /** Reads the records that retention would delete. Resolves with whether it may now delete more. */
  async inspect(hosted: HostedPartition): Promise<boolean> {
    const known = this.#inspections.get(hosted)
    if (known === undefined || known.dueTo <= known.clearedTo) return false
    const { ports, metadata } = this.#deps
    const { clearedTo, dueTo } = known
    const untilMs = ports.clock.nowMs() + inspectionMsMax
    known.dueTo = 0
    known.isDeadLetterTopic ||=
      isDeadLetterName(hosted.topicName) ||
      metadata.current().topicIds.has(settledTopic(hosted.topicName))
    if (!known.isDeadLetterTopic) {
      const isFirstDead = await this.#startsWithDeadLetter(hosted, untilMs)
      if (isFirstDead === false) known.clearedTo = dueTo
      if (isFirstDead !== true) return isFirstDead === false
      known.isDeadLetterTopic = true
    }
    const handled = await this.#readHandled(hosted, untilMs)
    if (handled === undefined) return false
    const range = { from: Math.max(clearedTo, hosted.firstOffset()), to: dueTo, untilMs }
    const { at } = await this.#search(
      hosted,
      range,
      (record, where) => !handled.has(hosted.partition, where) && isDeadLetterOf(hosted, record),
    )
    known.clearedTo = Math.min(at, dueTo)
    return known.clearedTo > clearedTo
  }

  /** Undefined if that is not known yet. Corrupt records count as ordinary ones, or they would never be deleted. */
  async #startsWithDeadLetter(
    hosted: HostedPartition,
    untilMs: number,
  ): Promise<boolean | undefined> {
    const [localStart, to] = [hosted.log.startOffset(), hosted.lastStableOffset()]
    let isDead = false
    const isFirst = (record: RecordView): boolean => {
      isDead = isDeadLetterOf(hosted, record)
      return true
    }
    // A local record spares the read from the object store.
    const local = await this.#search(hosted, { from: localStart, to, untilMs }, isFirst)
    if (local.status === 'pending') return undefined
    if (local.status !== 'none') return isDead
    const remote = { from: hosted.firstOffset(), to: localStart, untilMs }
    const { status } = await this.#search(hosted, remote, isFirst)
    return status === 'found' || status === 'none' ? isDead : undefined
  }

  /** Finds the first committed record that matches. */
  async #search(
    hosted: HostedPartition,
    { from, to, untilMs }: { readonly from: number; readonly to: number; readonly untilMs: number },
    matches: (record: RecordView, at: number) => boolean,
  ): Promise<Search> {
    const { clock, compressor } = this.#deps.ports
    const slicer = new TimeSlicer(clock)
    let at = from
    for (let count = 1; at < to; count *= 4) {
      if (clock.nowMs() >= untilMs || hosted.isDropped()) return { at, status: 'pending' }
      const range = { from: at, to: Math.min(to, at + count) }
      const read = await readCommitted(this.#deps, hosted, range, async (batches) => {
        for (const { slice, at: position } of batches) {
          const cursor = await openBatch(compressor, slice, position)
          while (cursor.next()) {
            if (cursor.offset >= range.from && matches(cursor.view(), cursor.offset))
              return cursor.offset
            if (slicer.isPauseDueAfterStep()) await slicer.pause()
          }
        }
        return undefined
      })
      if (read === 'failed') return { at, status: read }
      if (read === 'pending') await sleep(clock, pollMs)
      else if (read.value === undefined) at = read.to
      else return { at: read.value, status: 'found' }
    }
    return { at, status: 'none' }
  }

  /** Undefined if the `.settled` topic cannot be read now. */
  async #readHandled(
    hosted: HostedPartition,
    deadlineAtMs: number,
  ): Promise<HandledOffsets | undefined> {
    const { metadata, leaderCalls } = this.#deps
    const origins = parseOrigins(this.#overridesOf(hosted)[originsKey] ?? '') ?? []
    const handled = new HandledOffsets(hosted.topicId, origins)
    const topicId = metadata.current().topicIds.get(settledTopic(hosted.topicName))
    if (topicId === undefined) return handled
    const all = metadata.current().topics.get(topicId)?.partitions ?? []
    for (let [index, from] = [0, offset(0)]; index < all.length;) {
      const partition = partitionIndex(index)
      const partitions = [{ topicId, partition, fetchOffset: from, bytesMax: fetchBytesMax }]
      const request = {
        waitMsMax: 0,
        bytesMin: 0,
        bytesMax: fetchBytesMax,
        isolation: 'committed',
        partitions,
      } as const
      const outcome = await leaderCalls.call(
        () => metadata.current().topics.get(topicId)?.partitions.at(partition)?.leader,
        () => ({ api: 'fetch', request }) as const,
        { deadlineAtMs },
      )
      if (outcome?.ok !== true) return undefined
      const { error, records = [], logStartOffset = from } = outcome.value.partitions[0] ?? {}
      if (error !== undefined && logStartOffset <= from) return undefined
      const next = error === undefined ? await this.#addRanges(handled, records) : logStartOffset
      if (next === undefined) index += 1
      from = offset(next ?? 0)
    }
    return handled
  }

  /** Returns the offset after the batches, or undefined if there is none or one is corrupt. */
  async #addRanges(
    handled: HandledOffsets,
    slices: readonly Uint8Array[],
  ): Promise<number | undefined> {
    let next: number | undefined
    try {
      for (const slice of slices)
        for (let at = 0; at < slice.length; at += batchBytes(slice, at)) {
          next = nextOffset(slice, at)
          addBatch(handled, await openBatch(this.#deps.ports.compressor, slice, at))
        }
    } catch (cause) {
      if (cause instanceof MalformedBytesError || cause instanceof StorageFault) return undefined
      throw cause
    }
    return next
  }

  #overridesOf({ topicName }: HostedPartition): Readonly<Record<string, string | undefined>> {
    return this.#deps.metadata.current().configs.get(topicResource(topicName)) ?? {}
  }
}

function addBatch(handled: HandledOffsets, cursor: RecordCursor): void {
  while (cursor.next()) {
    const ranges = decodeHandledRanges(cursor.view().value())
    if (ranges !== undefined) handled.add(ranges)
  }
}

/** A copy that an application has written back to its source topic is no longer a dead letter. */
function isDeadLetterOf({ topicName }: HostedPartition, record: RecordView): boolean {
  if (record.headerCount() === 0 || record.headerCount() > headerCountMax) return false
  const parsed = readDeadLetter({ key: undefined, value: undefined, headers: record.headers() })
  return parsed !== undefined && parsed.topic !== topicName
}
