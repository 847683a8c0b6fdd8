/**
 * Compares the epoch history of mirror partitions with the source's before anything is fetched for them.
 * `features/mirrors/core/history.ts` decides whether they have diverged.
 */
import { offset } from '../../../base/id.ts'
import { checkHistory, lastSourceEpoch } from '../core/history.ts'
import { errorName } from '../../../protocol/kafka/core/client-codec.ts'
import { metadataApi } from '../../../protocol/kafka/core/schemas/cluster.ts'
import { offsetForLeaderEpochApi } from '../../../protocol/kafka/core/schemas/log.ts'
import {
  haltUpdate,
  type MirrorPartition,
  type MirrorUpdate,
  storeUpdates,
} from './mirror-partition.ts'
import { type MirrorDeps } from './mirror-deps.ts'
import {
  byTopic,
  listLeaderOffsets,
  partitionName,
  type SourcePartition,
} from './source-cluster.ts'
import { type SourceLink } from './source-link.ts'

/** A mirror partition, with its location at the source as known when the request was built. */
export interface LocatedPartition extends SourcePartition {
  readonly mirror: MirrorPartition
}

/**
 * Afterwards each partition is validated for this connection (`compared`), stopped, or backing off. Returns false if
 * the source's metadata appears to be stale. Rejects with `TransportFault`.
 */
export async function compareHistories(
  deps: MirrorDeps,
  via: { readonly link: SourceLink; readonly connection: string },
  mirrored: readonly LocatedPartition[],
): Promise<boolean> {
  const requested = mirrored.map((copy) => {
    const end = copy.mirror.end()
    // An empty log has no epoch to query, so use the current epoch, which ends at the source's log end.
    return { ...copy, end, epoch: lastSourceEpoch(copy.mirror.stored(), end) ?? copy.leaderEpoch }
  })
  const ends = await fetchEpochEndOffsets(via.link, requested)
  const starts = await listLeaderOffsets(via.link, requested, 'earliest')
  const updates: MirrorUpdate[] = []
  let isCurrent = true
  for (const { mirror, end, epoch, ...source } of requested) {
    if (!mirror.isCopying() || mirror.end().endOffset !== end.endOffset) continue
    const [epochEnd, start] = [ends.get(partitionName(source)), starts.get(partitionName(source))]
    const errorCode = [epochEnd, start].find((one) => one?.errorCode !== 0)?.errorCode ?? 0
    const startOffset = start?.offset ?? -1
    if (errorCode !== 0 || epochEnd === undefined || epochEnd.endOffset < 0 || startOffset < 0) {
      mirror.backOff(
        errorCode === 0 ? unknownEpoch(epoch, source) : sourceErrorMessage(errorCode, via.link),
      )
      isCurrent = false
      continue
    }
    const copy = mirror.stored()
    const history = { startOffset, epoch: epochEnd.leaderEpoch, epochEndOffset: epochEnd.endOffset }
    const halt = checkHistory(copy, end, history)
    if (halt !== undefined) updates.push(haltUpdate(mirror, halt))
    else {
      mirror.compared = { sourceEpoch: source.leaderEpoch, connection: via.connection }
      if (copy.beginsAt === undefined)
        updates.push({ mirror, copy: { ...mirror.planUpdate(), beginsAt: offset(startOffset) } })
    }
  }
  await storeUpdates(deps, updates)
  return isCurrent
}

/** Describes an error code that the source returned for a partition. */
export function sourceErrorMessage(
  errorCode: number,
  link: Pick<SourceLink, 'maxVersion'>,
): string {
  const name = errorName(errorCode)
  const returned = `the source returned ${name}`
  if (name === 'CLUSTER_AUTHORIZATION_FAILED' && link.maxVersion(offsetForLeaderEpochApi) < 3)
    return `${returned}: before Kafka 2.3, the mirror needs the ClusterAction permission on the cluster`
  if (name.endsWith('AUTHORIZATION_FAILED'))
    return `${returned}: the mirror needs the Read permission`
  if (name === 'FENCED_LEADER_EPOCH' && link.maxVersion(metadataApi) < 9)
    return `${returned}: before Kafka 2.4, this can last until a reassignment of the partition completes`
  return returned
}

function unknownEpoch(epoch: number, { leaderEpoch }: SourcePartition): string {
  return `the source, at leader epoch ${leaderEpoch}, does not know epoch ${epoch}: if it was restored or recreated, mirror the topic again from the start`
}

async function fetchEpochEndOffsets(
  link: SourceLink,
  requested: readonly (SourcePartition & { readonly epoch: number })[],
): Promise<ReadonlyMap<string, { errorCode: number; leaderEpoch: number; endOffset: number }>> {
  const topics = byTopic(requested).map(([topic, sources]) => ({
    topic,
    partitions: sources.map(({ partition, leaderEpoch, epoch }) => ({
      partition,
      currentLeaderEpoch: leaderEpoch,
      leaderEpoch: epoch,
    })),
  }))
  const request = { replicaId: -1, topics }
  const response = await link.request(offsetForLeaderEpochApi, request, { min: 2, max: 4 })
  return new Map(
    response.topics.flatMap(({ topic, partitions }) =>
      partitions.map((one) => [partitionName({ topic, partition: one.partition }), one] as const),
    ),
  )
}
