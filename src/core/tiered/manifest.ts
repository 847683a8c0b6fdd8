/**
 * The manifest of a partition says what the bucket has of it. This file plans its changes; `engine/tiered/manifest-keeper.ts` writes them.
 *
 *   start                                  end
 *     │ object │ object │ object │ object │                   in the bucket
 *                    │ segment │ segment │ segment │          on brokers
 *               local start                     log end
 *
 * Invariants:
 * - Each object begins where the one before ends, the first at or below `start`, and each ends above `start`.
 * - The local start of no replica lies beyond the end, so every record from `start` on is in one of the two places.
 * - `leaderEpoch` never decreases, and `revision` grows with each write: no two versions have the same bytes.
 */
import { assert } from '../../base/assert.ts'
import { offset, type Epoch, type Offset } from '../../base/id.ts'
import { EpochHistory, type EpochEntry } from '../record/epoch-history.ts'
import { type RetainedSegment } from '../replica/segment-plan.ts'

/** An object with the records from `base` up to `next`: `bytes` of batches, then `indexBytes` of index. */
export interface StoredObject extends RetainedSegment {
  readonly name: string
  readonly indexBytes: number
}

/** An object that lists the objects below `next`, back to the page before, so that the manifest itself stays small. */
export interface ManifestPage {
  readonly name: string
  readonly next: Offset
}

/** A copy of the manifest from before a leader that lacked records cut it. While there is one, no object is removed. */
export interface SetAside {
  readonly name: string
  readonly atMs: number
}

/** The facts from which a topic is made again. */
export interface TopicFacts {
  readonly name: string
  readonly partitionCount: number
  readonly replicationFactor: number
  readonly configs: Readonly<Record<string, string>>
  /** Offset of the metadata log at which they were so: of two partitions, the one with the greater knows better. */
  readonly asOf: number
}

export interface Manifest {
  readonly leaderEpoch: Epoch
  readonly revision: number
  readonly topic: TopicFacts
  /** First offset of the partition. */
  readonly start: Offset
  /** All objects, oldest first, those of the pages too. */
  readonly objects: readonly StoredObject[]
  readonly pages: readonly ManifestPage[]
  readonly epochs: readonly EpochEntry[]
  readonly setAside: readonly SetAside[]
  /** Time of day of the last upload; -1 before the first. */
  readonly copiedAtMs: number
  /** The topic's `storeGeneration` at the last write. Absent when an older release wrote last. */
  readonly generation?: number
}

/** The log of a leader that takes a manifest over. */
export interface ClaimingLog {
  readonly leaderEpoch: Epoch
  readonly localStart: Offset
  /** Where the log ended when this leader began. */
  readonly epochStart: Offset
  readonly epochs: EpochHistory
  readonly topic: TopicFacts
}

/** The offset from which the next object goes on. */
export function endOf({ start, objects }: Manifest): Offset {
  return objects.at(-1)?.next ?? start
}

/** Index of the first object that ends above `at`; the number of objects when none does. */
export function objectIndexAt({ objects }: Manifest, at: Offset): number {
  let [low, high] = [0, objects.length]
  while (low < high) {
    const middle = (low + high) >>> 1
    if ((objects[middle]?.next ?? 0) <= at) low = middle + 1
    else high = middle
  }
  return low
}

/**
 * The manifest as a leader takes it over. After an unclean election the leader's log may end below the manifest's end, or have other
 * records there: those objects leave the manifest, and `isLoss` says so.
 */
export function planClaim(
  found: Manifest | undefined,
  log: ClaimingLog,
): { readonly manifest: Manifest; readonly isLoss: boolean } {
  const { leaderEpoch, topic, localStart } = log
  if (found === undefined) {
    const none = { objects: [], pages: [], epochs: [], setAside: [], copiedAtMs: -1 }
    return {
      manifest: { ...none, leaderEpoch, revision: 0, topic, start: localStart },
      isLoss: false,
    }
  }
  const agreed = found.leaderEpoch === leaderEpoch ? found : agreedPart(found, log)
  const hasGap = endOf(agreed) < localStart
  const manifest = { ...(hasGap ? withStart(agreed, localStart) : agreed), leaderEpoch, topic }
  return { manifest, isLoss: found.objects.length > 0 && (hasGap || agreed !== found) }
}

/** Two logs that have the same epoch at an offset have the same records up to it (KIP-101). */
function agreedPart(found: Manifest, { localStart, epochStart, epochs }: ClaimingLog): Manifest {
  const stored = new EpochHistory(found.epochs)
  const index = found.objects.findIndex(({ next }) => {
    if (next <= localStart) return false
    const last = offset(next - 1)
    return next > epochStart || epochs.epochAt(last) !== stored.epochAt(last)
  })
  const first = found.objects[index]
  // A deletion in the manifest cannot have meant records of later epochs, whose leaders may never have reached the store.
  const later = epochs.entries().find(({ epoch }) => epoch > found.leaderEpoch)
  const start = offset(Math.min(found.start, later?.startOffset ?? epochStart))
  if (first === undefined) return start === found.start ? found : { ...found, start }
  const kept = found.objects.slice(0, index)
  // The brokers no longer have the first records of this object, so it stays for their sake.
  if (first.base < localStart && start < localStart) kept.push({ ...first, next: localStart })
  return {
    ...found,
    start,
    objects: kept,
    pages: found.pages.filter(({ next }) => next <= first.base),
    epochs: found.epochs.filter(({ startOffset }) => startOffset < (kept.at(-1)?.next ?? 0)),
  }
}

/** The manifest with one more object at its end; the same manifest when the object does not go on there. */
export function withObject(
  manifest: Manifest,
  added: {
    readonly object: StoredObject
    readonly epochs: readonly EpochEntry[]
    readonly atMs: number
  },
): Manifest {
  if (added.object.base !== endOf(manifest)) return manifest
  let { epochs } = manifest
  for (const entry of added.epochs) {
    if (epochs.at(-1)?.epoch === entry.epoch) continue
    // After two unclean elections in a row, old objects may be of epochs that this log never had.
    const before = epochs.filter(
      ({ epoch, startOffset }) => epoch < entry.epoch && startOffset < entry.startOffset,
    )
    epochs = [...before, entry]
  }
  const objects = [...manifest.objects, added.object]
  return { ...manifest, objects, epochs, copiedAtMs: added.atMs }
}

/** The manifest without the records below `start`; the same manifest when it has none. */
export function withStart(manifest: Manifest, start: Offset): Manifest {
  if (start <= manifest.start) return manifest
  const epochs = new EpochHistory(manifest.epochs)
  epochs.truncateStart(start, endOf(manifest))
  return {
    ...manifest,
    start,
    objects: manifest.objects.slice(objectIndexAt(manifest, start)),
    pages: manifest.pages.filter(({ next }) => next > start),
    epochs: epochs.entries(),
  }
}

/**
 * The manifest in the topic's current generation; the same manifest when it is in it already. Disabling tiered storage deletes all records
 * below the local start without waiting for the store, so a manifest of an earlier generation may still list them. One without a generation
 * keeps its records: an older release may have added to it since the topic enabled tiered storage again.
 */
export function withGeneration(
  manifest: Manifest,
  { generation, localStart }: { readonly generation: number; readonly localStart: Offset },
): Manifest {
  if (manifest.generation === undefined) return { ...manifest, generation }
  if (manifest.generation >= generation) return manifest
  return { ...withStart(manifest, localStart), generation }
}

/** Asserts what holds for every change after a claim, whatever manifest was read from the store. */
export function assertChange(before: Manifest, after: Manifest): void {
  assert(after.leaderEpoch === before.leaderEpoch, 'only a claim changes the leader epoch')
  assert(after.start >= before.start, 'deleted records stay deleted')
  assert(
    endOf(after) >= endOf(before) || after.objects.length === 0,
    'objects leave a manifest at its start, or all at once',
  )
}

/**
 * The manifest of a topic that has left the bucket; the same manifest when it names nothing. It starts where the brokers' records do, not
 * where its objects ended: should the topic come back, the brokers delete what lies below the start.
 */
export function emptied(manifest: Manifest, localStart: Offset): Manifest {
  if (manifest.objects.length + manifest.setAside.length === 0) return manifest
  const start = offset(Math.max(manifest.start, localStart))
  return { ...manifest, start, objects: [], pages: [], epochs: [], setAside: [] }
}

/** The manifest with these facts; the same manifest when only their offset differs. */
export function withTopic(manifest: Manifest, topic: TopicFacts): Manifest {
  const textOf = (facts: TopicFacts): string =>
    JSON.stringify([
      facts.partitionCount,
      facts.replicationFactor,
      Object.entries(facts.configs).toSorted(),
    ])
  return textOf(topic) === textOf(manifest.topic) ? manifest : { ...manifest, topic }
}

/** The objects that no page lists. */
export function unpaged(manifest: Manifest): readonly StoredObject[] {
  const last = manifest.pages.at(-1)
  return manifest.objects.slice(last === undefined ? 0 : objectIndexAt(manifest, last.next))
}

/** The names of all objects that the manifest needs. */
export function namesIn({ objects, pages, setAside }: Manifest): ReadonlySet<string> {
  return new Set([...objects, ...pages, ...setAside].map(({ name }) => name))
}

/**
 * The local segments with records that the bucket lacks. No byte counts twice for `retention.bytes` (KAFKA-20732): a segment that is
 * partly uploaded counts without the objects that reach into it.
 */
export function notUploaded(
  manifest: Manifest,
  segments: readonly RetainedSegment[],
): readonly RetainedSegment[] {
  const end = endOf(manifest)
  const [first, ...later] = segments.filter(({ next }) => next > end)
  if (first === undefined) return []
  const copied = manifest.objects.slice(objectIndexAt(manifest, first.base))
  return [{ ...first, bytes: Math.max(0, first.bytes - bytesOf(copied)) }, ...later]
}

export function bytesOf(parts: readonly { readonly bytes: number }[]): number {
  return parts.reduce((sum, { bytes }) => sum + bytes, 0)
}
