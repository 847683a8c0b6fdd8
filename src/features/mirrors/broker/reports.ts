/** Collects every live broker's report on the mirror partitions that it leads. */
import { type NodeId, partitionKey } from '../../../base/id.ts'
import {
  type MirrorPartitionReport,
  type OffsetShard,
  type ReportMirrorRequest,
} from '../core/api/mirrors.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'
import { type MirrorDeps } from './mirror-deps.ts'

export interface MirrorReports {
  /** Keyed by `partitionKey`. Includes only reports whose leader epoch matches this broker's metadata image. */
  readonly reports: ReadonlyMap<string, MirrorPartitionReport>
  readonly problems: readonly string[]
  /** For each broker that responded, the offsets requested with `fencesOffsets`. */
  readonly shards: ReadonlyMap<NodeId, readonly OffsetShard[]>
}

/** Returns the unfenced brokers, lowest ID first. */
export function liveBrokers({ brokers }: MetadataImage): readonly NodeId[] {
  const live = [...brokers.values()].filter(({ isFenced }) => !isFenced)
  return live.map(({ id }) => id).toSorted((one, other) => one - other)
}

export async function gatherReports(
  { metadata, callBroker }: MirrorDeps,
  request: ReportMirrorRequest,
  timeoutMs: number,
): Promise<MirrorReports> {
  const ids = liveBrokers(metadata.current())
  const call = { api: 'report-mirror', request } as const
  const outcomes = await Promise.all(ids.map(async (id) => callBroker(id, call, timeoutMs)))
  const { topics } = metadata.current()
  const copies = outcomes
    .flatMap((outcome) => (outcome?.ok === true ? outcome.value.copies : []))
    .filter(
      (one) => topics.get(one.topicId)?.partitions[one.partition]?.leaderEpoch === one.leaderEpoch,
    )
  const shards = new Map<NodeId, readonly OffsetShard[]>()
  for (const [index, id] of ids.entries()) {
    const outcome = outcomes[index]
    if (outcome?.ok === true) shards.set(id, outcome.value.coordinator?.shards ?? [])
  }
  return {
    shards,
    reports: new Map(copies.map((copy) => [partitionKey(copy), copy])),
    problems: outcomes.flatMap((outcome, index) =>
      outcome?.ok === true
        ? outcome.value.problems
        : [`Broker ${ids[index] ?? ''} does not respond.`],
    ),
  }
}
