/**
 * A partition's manifest lists its remote data. This file plans changes to it, and `features/tiered-storage/broker/tiered/manifest-store.ts`
 * writes them.
 *
 *   start                                  end
 *     │ object │ object │ object │ object │                   in the bucket
 *                    │ segment │ segment │ segment │          on brokers
 *               local start                     log end
 *
 * Invariants:
 * - Each object begins where the previous one ends. The first begins at or below `start`, and each ends above `start`.
 * - No replica's local start offset is beyond the end, so every record from `start` on is in the bucket or on the
 *   brokers.
 * - `leaderEpoch` never decreases and `revision` increases with each write, so no two versions have the same bytes.
 */
import { assert } from '../../../../base/assert.ts'
import { offset, type Epoch, type Offset } from '../../../../base/id.ts'
import { EpochHistory, type EpochEntry } from '../../../../protocol/core/record/epoch-history.ts'
import { type RetainedSegment } from '../../../../log/partitions/core/retention-plan.ts'

/** An object that holds the records from `base` up to `next`: `bytes` of batches, followed by `indexBytes` of index. */
export interface StoredObject extends RetainedSegment {
  readonly name: string
  readonly indexBytes: number
}

/**
 * An object that lists the record objects between the previous page and `next`, so that the manifest itself stays
 * small.
 */
export interface ManifestPage {
  readonly name: string
  readonly next: Offset
}

/**
 * A copy of the manifest from before a leader with missing records truncated it. No object is deleted while such a copy
 * exists.
 */
export interface PreservedManifest {
  readonly name: string
  readonly atMs: number
}

/** The information that a restore needs to recreate a topic. */
export interface TopicSpec {
  readonly name: string
  readonly partitionCount: number
  readonly replicationFactor: number
  readonly configs: Readonly<Record<string, string>>
  /** The metadata log offset at which these values were read. If two partitions disagree, the higher offset wins. */
  readonly asOf: number
}

export interface Manifest {
  readonly leaderEpoch: Epoch
  readonly revision: number
  readonly topic: TopicSpec
  /** The partition's log start offset. */
  readonly start: Offset
  /** All objects, oldest first, including those listed in pages. */
  readonly objects: readonly StoredObject[]
  readonly pages: readonly ManifestPage[]
  readonly epochs: readonly EpochEntry[]
  readonly setAside: readonly PreservedManifest[]
  /** Wall-clock time of the last upload, or -1 before the first. */
  readonly copiedAtMs: number
  /** The topic's `storeGeneration` at the last write. Absent if the last writer was an older release. */
  readonly generation?: number
}

/** The log state of a leader that takes ownership of a manifest. */
export interface LeaderLogState {
  readonly leaderEpoch: Epoch
  readonly localStart: Offset
  /** The log end offset at the start of this leader's epoch. */
  readonly epochStart: Offset
  readonly epochs: EpochHistory
  readonly topic: TopicSpec
}

/** Returns the offset at which the next object must begin. */
export function endOf({ start, objects }: Manifest): Offset {
  return objects.at(-1)?.next ?? start
}

/** Returns the index of the first object that ends above `at`, or the number of objects if there is none. */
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
 * Plans the manifest that a new leader writes to take ownership. After an unclean election, the leader's log may end
 * below the manifest's end or diverge from it. The affected objects are then removed from the manifest, and `isLoss` is
 * true.
 */
export function planTakeover(
  found: Manifest | undefined,
  log: LeaderLogState,
): { readonly manifest: Manifest; readonly isLoss: boolean } {
  const { leaderEpoch, topic, localStart } = log
  if (found === undefined) {
    const empty = { objects: [], pages: [], epochs: [], setAside: [], copiedAtMs: -1 }
    return {
      manifest: { ...empty, leaderEpoch, revision: 0, topic, start: localStart },
      isLoss: false,
    }
  }
  const matching = found.leaderEpoch === leaderEpoch ? found : matchingPrefix(found, log)
  const hasGap = endOf(matching) < localStart
  const manifest = { ...(hasGap ? withStart(matching, localStart) : matching), leaderEpoch, topic }
  return { manifest, isLoss: found.objects.length > 0 && (hasGap || matching !== found) }
}

/**
 * Returns the part of the manifest that matches the leader's log. Two logs with the same epoch at an offset are
 * identical up to that offset (KIP-101).
 */
function matchingPrefix(
  found: Manifest,
  { localStart, epochStart, epochs }: LeaderLogState,
): Manifest {
  const stored = new EpochHistory(found.epochs)
  const index = found.objects.findIndex(({ next }) => {
    if (next <= localStart) return false
    const last = offset(next - 1)
    return next > epochStart || epochs.epochAt(last) !== stored.epochAt(last)
  })
  const first = found.objects[index]
  // The manifest's start offset must not delete records of later epochs, whose leaders may never have reached the
  // store.
  const later = epochs.entries().find(({ epoch }) => epoch > found.leaderEpoch)
  const start = offset(Math.min(found.start, later?.startOffset ?? epochStart))
  if (first === undefined) return start === found.start ? found : { ...found, start }
  const kept = found.objects.slice(0, index)
  // The brokers no longer have the first records of this object, so it is kept up to the local start offset.
  if (first.base < localStart && start < localStart) kept.push({ ...first, next: localStart })
  return {
    ...found,
    start,
    objects: kept,
    pages: found.pages.filter(({ next }) => next <= first.base),
    epochs: found.epochs.filter(({ startOffset }) => startOffset < (kept.at(-1)?.next ?? 0)),
  }
}

/** Appends an object to the manifest. Returns the same manifest if the object does not begin at its end. */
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
    // After two consecutive unclean elections, old objects may have epochs that this log never had.
    const before = epochs.filter(
      ({ epoch, startOffset }) => epoch < entry.epoch && startOffset < entry.startOffset,
    )
    epochs = [...before, entry]
  }
  const objects = [...manifest.objects, added.object]
  return { ...manifest, objects, epochs, copiedAtMs: added.atMs }
}

/** Removes the records below `start`. Returns the same manifest if there are none. */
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
 * Moves the manifest to the topic's current generation, or returns it unchanged if it is already there. Disabling
 * tiered storage deletes all records below the local start offset without waiting for the store, so a manifest of an
 * earlier generation may still list them. A manifest without a generation keeps its records, because an older release
 * may have appended to it since tiered storage was re-enabled.
 */
export function withGeneration(
  manifest: Manifest,
  { generation, localStart }: { readonly generation: number; readonly localStart: Offset },
): Manifest {
  if (manifest.generation === undefined) return { ...manifest, generation }
  if (manifest.generation >= generation) return manifest
  return { ...withStart(manifest, localStart), generation }
}

/**
 * Asserts the invariants of every change after a takeover. They hold regardless of the manifest that was read from the
 * store.
 */
export function assertChange(before: Manifest, after: Manifest): void {
  assert(after.leaderEpoch === before.leaderEpoch, 'only a takeover changes the leader epoch')
  assert(after.start >= before.start, 'deleted records stay deleted')
  assert(
    endOf(after) >= endOf(before) || after.objects.length === 0,
    'objects are removed from the start of a manifest, or all at once',
  )
}

/**
 * Empties the manifest of a topic that disabled tiered storage, or returns it unchanged if it references nothing. The
 * result starts at the local start offset, not at the end of its objects, because brokers delete everything below the
 * start if tiered storage is re-enabled.
 */
export function emptied(manifest: Manifest, localStart: Offset): Manifest {
  if (manifest.objects.length + manifest.setAside.length === 0) return manifest
  const start = offset(Math.max(manifest.start, localStart))
  return { ...manifest, start, objects: [], pages: [], epochs: [], setAside: [] }
}

/** Updates the topic spec. Returns the same manifest if only `asOf` differs. */
export function withTopic(manifest: Manifest, topic: TopicSpec): Manifest {
  const fingerprint = (spec: TopicSpec): string =>
    JSON.stringify([
      spec.partitionCount,
      spec.replicationFactor,
      Object.entries(spec.configs).toSorted(),
    ])
  return fingerprint(topic) === fingerprint(manifest.topic) ? manifest : { ...manifest, topic }
}

/** The objects that no page lists. */
export function unpaged(manifest: Manifest): readonly StoredObject[] {
  const last = manifest.pages.at(-1)
  return manifest.objects.slice(last === undefined ? 0 : objectIndexAt(manifest, last.next))
}

/** Returns the names of all objects that the manifest references. */
export function referencedNames({ objects, pages, setAside }: Manifest): ReadonlySet<string> {
  return new Set([...objects, ...pages, ...setAside].map(({ name }) => name))
}

/**
 * Returns the local segments with records that are not uploaded yet. No byte counts twice towards `retention.bytes`
 * (KAFKA-20732), so the size of a partly uploaded segment excludes the objects that overlap it.
 */
export function notUploaded(
  manifest: Manifest,
  segments: readonly RetainedSegment[],
): readonly RetainedSegment[] {
  const end = endOf(manifest)
  const [first, ...later] = segments.filter(({ next }) => next > end)
  if (first === undefined) return []
  const uploaded = manifest.objects.slice(objectIndexAt(manifest, first.base))
  return [{ ...first, bytes: Math.max(0, first.bytes - bytesOf(uploaded)) }, ...later]
}

/**
 * The objects and local segments that count towards `retention.bytes`. A segment keeps the bytes of objects that are
 * already deleted. The size of its remainder is then unknown, and an overestimate would delete records within the limit.
 */
export function retainedParts(
  manifest: Manifest,
  segments: readonly RetainedSegment[],
): readonly RetainedSegment[] {
  const local = notUploaded(manifest, segments).map((segment) =>
    segment.base < manifest.start ? { ...segment, bytes: 0 } : segment,
  )
  return [...manifest.objects, ...local]
}

export function bytesOf(parts: readonly { readonly bytes: number }[]): number {
  return parts.reduce((sum, { bytes }) => sum + bytes, 0)
}
