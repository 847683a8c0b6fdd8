/**
 * Repairs the corrupt ranges of one log from one source. A `StorageFault` or `SourceUnavailable` may end an attempt at
 * any point, because the log is valid after each replacement. The README explains the steps for compacted logs.
 */
import { concatBytes, equalBytes, MalformedBytesError } from '../../base/bytes.ts'
import { offset, type Offset } from '../../base/id.ts'
import {
  batchHeaderBytes,
  compression,
  isControl,
  nextOffset,
  recordCount,
} from '../../protocol/core/record/batch-header.ts'
import { type InflatedBatch } from '../partitions/core/compaction.ts'
import {
  clipPart,
  type CorruptPart,
  type EpochRange,
  fillPart,
  type IntactPart,
  isIntact,
  joinIntact,
  type OffsetRange,
  type RangePart,
} from '../partitions/core/repair/range-parts.ts'
import { mergeBatches } from '../partitions/core/repair/corrupt-headers.ts'
import { withDeletions, withoutRemoved } from '../partitions/core/repair/reconcile-batch.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { sealResult } from '../partitions/trim-batch.ts'
import { inflateBatch } from '../../ports/compressor.ts'
import { type Ports } from '../../ports/ports.ts'
import { TimeSlicer } from '../../runtime/time-slicer.ts'
import { matchesRun, maxOffset, minOffset } from '../storage/log/run.ts'
import { type StoredRange } from '../storage/maintenance/range-repair.ts'
import {
  epochRanges,
  RangeSource,
  type SendRead,
  type SourceRange,
  SourceUnavailable,
} from './range-source.ts'
import { compactedTo, readContents } from './serve-range.ts'

export interface AttemptDeps extends Pick<Ports, 'clock' | 'compressor'> {
  readonly hosted: HostedPartition
  /** Called for offsets that were corrupt and are readable again. */
  readonly onRepaired: (range: OffsetRange) => void
  /** No other source can supply the records, so one that has missed deletions is used too. */
  readonly isLastResort?: boolean
}

/** A stored range with what the source has supplied, up to `next`. */
interface FilledRange {
  readonly stored: StoredRange
  readonly parts: readonly RangePart[]
  readonly supplied: readonly SourceRange[]
  readonly next: Offset
  readonly bytes: number
}

/** Changes `own`, the local batches by their end offsets, to agree with the source's batches of a range. */
type Reconcile = (own: Map<Offset, Uint8Array>, source: IntactPart) => Promise<void>

/** The replacements that are held in memory. The source's version of a compacted extent can have any size. */
const heldBytesMax = 16 * 1024 * 1024

/** Serves the intact batches of the corrupt extents again, without a source. */
export async function salvage(deps: AttemptDeps): Promise<void> {
  for (let at = offset(0), stored; (stored = await nextCorrupt(deps, at)); at = stored.next) {
    const { parts, extent } = stored
    // A lost row makes the log unclean, but a hole does not.
    if (parts.some(isIntact) || extent === undefined) await store(deps, stored, parts)
  }
}

/**
 * Replaces the corrupt batches within `ranges` with a gap, like compaction. It stops at a transaction marker and returns
 * false, because the producer's next marker would decide that transaction too.
 */
export async function discard(deps: AttemptDeps, ranges: readonly OffsetRange[]): Promise<boolean> {
  const isLost = (part: RangePart): part is CorruptPart =>
    !isIntact(part) && ranges.some(({ first, next }) => first < part.next && part.first < next)
  for (let at = offset(0), stored; (stored = await nextCorrupt(deps, at)); at = stored.next) {
    const lost = stored.parts.filter(isLost)
    if (lost.some(({ header }) => header !== undefined && isControl(header, 0))) return false
    const parts = stored.parts.map((part) =>
      isLost(part) ? { first: part.first, next: part.next, batches: [] } : part,
    )
    await store(deps, stored, parts)
  }
  return true
}

/** Whether the leader has an intact copy of every intact record of the local log that is part of its history. */
export async function leaderHasEveryRecord(
  hosted: HostedPartition,
  send: SendRead,
): Promise<boolean> {
  const source = new RangeSource(hosted, send, { omitsRecords: true })
  for (const range of epochRanges(hosted.log)) {
    const { next: end, epoch } = range
    for await (const { state, first, next } of source.read(range))
      if (
        state === 'corrupt' &&
        (await hasRecords(hosted, { first, next: minOffset(next, end), epoch }))
      )
        return false
  }
  return true
}

async function hasRecords(hosted: HostedPartition, range: EpochRange): Promise<boolean> {
  const { log } = hosted
  const own = new RangeSource(hosted, async (request) => ({
    ok: true,
    value: { ...(await readContents(log, request)), isCompacted: false, supersededBy: offset(0) },
  }))
  for await (const part of own.read(range))
    if (
      part.state === 'intact' &&
      clipPart(part, range)?.batches.some((batch) => recordCount(batch, 0) > 0) === true
    )
      return true
  return false
}

export class RepairAttempt {
  readonly #deps: AttemptDeps
  readonly #send: SendRead
  readonly #turns: TimeSlicer
  #isExhausted = true
  /** The highest of the source's compared ranges. */
  #supersededBy = offset(0)

  constructor(deps: AttemptDeps, send: SendRead) {
    this.#deps = deps
    this.#send = send
    this.#turns = new TimeSlicer(deps.clock)
  }

  /** Returns true if the source has nothing of what is still corrupt. */
  async run(): Promise<boolean> {
    const { log } = this.#deps.hosted
    const source = new RangeSource(this.#deps.hosted, this.#send)
    let differentFrom: Offset | undefined
    for (let at = offset(0), filled; (filled = await this.#fillNext(source, at));) {
      const { stored, parts, supplied } = filled
      at = stored.next
      if (supplied.length === 0) continue
      const isCompacted =
        compactedTo(log) > maxOffset(stored.first, log.startOffset()) ||
        supplied.some((range) => range.isCompacted)
      if (isCompacted && !isOriginal(filled)) differentFrom ??= stored.first
      else {
        await store(this.#deps, stored, parts)
        at = filled.next
      }
    }
    try {
      if (differentFrom !== undefined) await this.#repairCompacted(differentFrom)
    } catch (cause) {
      throw cause instanceof MalformedBytesError ? new SourceUnavailable() : cause
    }
    return this.#isExhausted
  }

  async #fillNext(source: RangeSource, at: Offset): Promise<FilledRange | undefined> {
    const stored = await nextCorrupt(this.#deps, at)
    if (stored === undefined) return undefined
    const supplied: SourceRange[] = []
    const offered: SourceRange[] = []
    let { next } = stored
    let bytes = 0
    for (const part of stored.parts) {
      if (isIntact(part) || bytes >= heldBytesMax) continue
      for await (const range of source.read({ ...part, epoch: stored.epoch })) {
        if (range.state === 'undecided') this.#isExhausted = false
        const usable = clipPart(range, part)
        if (usable === undefined) continue
        offered.push({ ...range, ...usable })
        if (range.state !== 'intact') continue
        supplied.push({ ...range, ...usable })
        for (const { length } of usable.batches) bytes += length
        if (bytes < heldBytesMax) continue
        next = usable.next
        break
      }
    }
    const whole = proveTogether(stored, offered)
    if (whole !== undefined)
      return { stored, parts: [whole], supplied: [whole], next: stored.next, bytes }
    const parts = stored.parts.flatMap((part) => (isIntact(part) ? part : fillPart(part, supplied)))
    return { stored, parts, supplied, next, bytes }
  }

  /**
   * The source may compact meanwhile. Reading it from the end towards the start ensures that each deletion is seen no
   * later than the records that it refers to.
   */
  async #repairCompacted(from: Offset): Promise<void> {
    const { hosted } = this.#deps
    const { log } = hosted
    await salvage(this.#deps)
    // One that starts later stops at the corrupt range.
    await hosted.compaction
    await log.checkpoint()
    const decidedBelow = minOffset(compactedTo(log), log.endOffset())
    await this.#rewrite({ first: from, next: decidedBelow }, decidedBelow, this.#restoreDeletions)
    for (let at = from; ;) {
      const source = new RangeSource(hosted, this.#send, { decidedBelow })
      const group: FilledRange[] = []
      for (
        let bytes = 0, filled;
        bytes < heldBytesMax && (filled = await this.#fillNext(source, at));
      ) {
        if (filled.supplied.length > 0) group.push(filled)
        bytes += filled.bytes
        at = filled.next
      }
      const last = group.at(-1)
      if (last === undefined) return
      const supplied = group.flatMap((filled) => filled.supplied)
      for (const range of supplied) this.#mayCompare(range)
      const before = { first: log.startOffset(), next: last.stored.first }
      if (supplied.some(({ isCompacted }) => isCompacted))
        await this.#rewrite(before, offset(0), this.#removeRecords)
      hosted.recordsRewritten()
      for (const { stored, parts } of group)
        await store(this.#deps, stored, parts, this.#supersededBy)
    }
  }

  /** A follower waits for the records that it lacks. A leader's log is the history, so it does without the comparison. */
  #mayCompare({ isSameHistory, supersededBy }: SourceRange): boolean {
    if (isSameHistory) this.#supersededBy = maxOffset(this.#supersededBy, supersededBy)
    else if (this.#deps.hosted.state.leader() === undefined) throw new SourceUnavailable()
    return isSameHistory
  }

  /** A source that lacks offsets at which this log may have removed tombstones can still have their values. */
  #requireDeletions({ state, first }: SourceRange): void {
    const { hosted, isLastResort = false } = this.#deps
    if (state === 'absent' && first < hosted.tombstonesRemovedBelow() && !isLastResort)
      throw new SourceUnavailable('behind')
  }

  /** Applies `reconcile` wherever both logs are intact, and stores the extents that it has changed. */
  async #rewrite(
    { first, next }: OffsetRange,
    decidedBelow: Offset,
    reconcile: Reconcile,
  ): Promise<void> {
    const { hosted } = this.#deps
    const { log } = hosted
    const source = new RangeSource(hosted, this.#send, { decidedBelow })
    for (let at = first; (at = maxOffset(at, log.startOffset())) < next;) {
      const stored = await log.inspect(at)
      if (stored === undefined) throw new SourceUnavailable()
      const parts: RangePart[] = []
      for (const part of stored.parts)
        parts.push(
          isIntact(part)
            ? await this.#reconciled(part, source.read({ ...part, epoch: stored.epoch }), reconcile)
            : part,
        )
      const hasChanged = parts.some((part, index) => part !== stored.parts[index])
      if (hasChanged && !(await log.replace(stored, { parts, supersededBy: this.#supersededBy })))
        throw new SourceUnavailable()
      at = stored.next
    }
  }

  /** Returns the same part if nothing changes. */
  async #reconciled(
    part: IntactPart,
    ranges: AsyncIterable<SourceRange>,
    reconcile: Reconcile,
  ): Promise<IntactPart> {
    const own = new Map(part.batches.map((batch) => [nextOffset(batch, 0), batch]))
    for await (const range of ranges) {
      if (reconcile === this.#restoreDeletions) this.#requireDeletions(range)
      const isUsable = range.state === 'intact' && this.#mayCompare(range)
      const shared = isUsable ? clipPart(range, part) : undefined
      if (shared !== undefined) await reconcile(own, shared)
    }
    const batches = [...own].sort(([left], [right]) => left - right).map(([, batch]) => batch)
    return batches.every((batch, index) => batch === part.batches[index])
      ? part
      : { ...part, batches }
  }

  readonly #restoreDeletions: Reconcile = async (own, source) => {
    for (const theirs of source.batches) {
      const end = nextOffset(theirs, 0)
      const batch = own.get(end)
      if (batch !== undefined && equalBytes(batch, theirs)) continue
      const versions = [batch && (await this.#inflate(batch)), await this.#inflate(theirs)] as const
      const result = await this.#turns.run(withDeletions(...versions))
      if (result !== undefined)
        own.set(end, await sealResult(this.#deps.compressor, theirs, result))
    }
  }

  readonly #removeRecords: Reconcile = async (own, source) => {
    const byEnd = new Map(source.batches.map((batch) => [nextOffset(batch, 0), batch]))
    const shared = clipPart({ ...source, batches: [...own.values()] }, source)
    for (const batch of shared?.batches ?? []) {
      const end = nextOffset(batch, 0)
      const theirs = byEnd.get(end)
      if (theirs !== undefined && equalBytes(batch, theirs)) continue
      const versions = [
        await this.#inflate(batch),
        theirs && (await this.#inflate(theirs)),
      ] as const
      const result = await this.#turns.run(withoutRemoved(...versions))
      own.set(end, await sealResult(this.#deps.compressor, batch, result))
    }
  }

  async #inflate(batch: Uint8Array): Promise<InflatedBatch> {
    await this.#turns.pause()
    const records =
      compression(batch, 0) === 'none'
        ? batch.subarray(batchHeaderBytes)
        : await inflateBatch(this.#deps.compressor, batch, 0)
    return { batch, records }
  }
}

/** Returns the whole extent if its header CRC proves it, after the unproven batches of both logs have filled its gaps. */
function proveTogether(
  { extent, parts, first, next }: StoredRange,
  offered: readonly SourceRange[],
): SourceRange | undefined {
  const hasUnproven =
    parts.some((part) => !isIntact(part) && part.unproven !== undefined) ||
    offered.some(({ state, batches }) => state === 'corrupt' && batches.length > 0)
  const [any] = offered
  if (extent === undefined || any === undefined || !hasUnproven) return undefined
  const own = parts.flatMap((part) => (isIntact(part) ? part.batches : (part.unproven ?? [])))
  const theirs = offered.flatMap(({ batches }) => batches)
  const batches = [mergeBatches(own, theirs), mergeBatches(theirs, own)].find((merged) =>
    matchesRun(concatBytes(merged), extent, true),
  )
  return batches && { ...any, state: 'intact', first, next, batches }
}

function isOriginal({ stored: { extent }, parts }: FilledRange): boolean {
  if (extent === undefined || !parts.every(isIntact)) return false
  return matchesRun(concatBytes(parts.flatMap(({ batches }) => batches)), extent, false)
}

/** Reads the first quarantined range at or after an offset. Deleted records need no repair. */
async function nextCorrupt(
  { hosted }: AttemptDeps,
  from: Offset,
): Promise<StoredRange | undefined> {
  const { log } = hosted
  const start = log.startOffset()
  const range = log.corruptRanges().find(({ next }) => next > maxOffset(from, start))
  if (range === undefined || hosted.isDropped()) return undefined
  const stored = await log.inspect(maxOffset(range.first, maxOffset(from, start)))
  if (stored === undefined) throw new SourceUnavailable()
  const parts = stored.parts.map((part) =>
    isIntact(part) || part.next > start
      ? part
      : { first: part.first, next: part.next, batches: [] },
  )
  return { ...stored, parts }
}

async function store(
  { hosted, onRepaired }: AttemptDeps,
  stored: StoredRange,
  parts: readonly RangePart[],
  supersededBy?: Offset,
): Promise<void> {
  if (!(await hosted.log.replace(stored, { parts, supersededBy }))) throw new SourceUnavailable()
  const intact = parts.filter(isIntact)
  // Salvaged batches count only if nothing was wrong with the range after all.
  const repaired = stored.parts.every(isIntact)
    ? intact
    : intact.filter((part) => !stored.parts.includes(part))
  for (const part of joinIntact(repaired)) onRepaired(part)
}
