/**
 * Decides whether the copy of a partition can extend an earlier one, or must start again from the log start offset.
 * A copy is a manifest of tiered storage, in which `generation` holds the partition's count of unclean elections.
 */
import { offset, type Epoch, type Offset } from '../../../../base/id.ts'
import { EpochHistory } from '../../../../protocol/core/record/epoch-history.ts'
import { bytesOf, endOf, type Manifest, type TopicSpec, withStart } from '../tiered/manifest.ts'

/** A partition as its leader saw it during a cut. */
export interface CopySource {
  readonly topic: TopicSpec
  readonly start: Offset
  readonly end: Offset
  readonly leaderEpoch: Epoch
  readonly uncleanElectionCount: number
  readonly epochs: EpochHistory
  /** The size of the log if the topic is compacted. */
  readonly compactedBytes: number | undefined
}

/** A copy of a compacted log keeps superseded records, until it is this much larger than twice the log. */
const supersededBytesMin = 1024 * 1024

/** Returns the manifest to which the records from its end to `source.end` must be added. */
export function planCopy(earlier: Manifest | undefined, source: CopySource): Manifest {
  if (earlier === undefined || !isPrefix(earlier, source)) return emptyCopy(source)
  const kept = withStart(earlier, source.start)
  const bytesMax = 2 * (source.compactedBytes ?? Infinity) + supersededBytesMin
  return bytesOf(kept.objects) > bytesMax ? emptyCopy(source) : kept
}

export function emptyCopy(
  source: Pick<CopySource, 'topic' | 'start' | 'leaderEpoch' | 'uncleanElectionCount'>,
): Manifest {
  const { topic, start, leaderEpoch, uncleanElectionCount: generation } = source
  const empty = { objects: [], pages: [], epochs: [], setAside: [], copiedAtMs: -1 }
  return { ...empty, leaderEpoch, revision: 0, topic, start, generation }
}

/** Two logs with the same epoch at an offset are identical up to that offset (KIP-101). */
function isPrefix(earlier: Manifest, source: CopySource): boolean {
  const end = endOf(earlier)
  if (earlier.generation !== source.uncleanElectionCount) return false
  if (end > source.end || earlier.objects.length === 0) return false
  const last = offset(end - 1)
  const copied = new EpochHistory(earlier.epochs).epochAt(last)
  return (source.epochs.epochAt(last) ?? copied) === copied
}
