/**
 * Compares the epoch history of mirror partitions with the source's before anything is fetched for them.
 * `core/mirror/history.ts` decides whether they have diverged.
 */
import { offset } from '../../base/id.ts'
import { checkHistory, lastSourceEpoch } from '../../core/mirror/history.ts'
import { errorName } from '../../core/wire/as-client.ts'
import { offsetForLeaderEpochApi } from '../../core/wire/schemas/log.ts'
import { haltNote, type MirrorPartition, type Note, storeNotes } from './led-copy.ts'
import { type MirrorDeps } from './mirror-parts.ts'
import { byTopic, listEnds, nameOf, type SourcePartition } from './source-cluster.ts'
import { type SourceLink } from './source-link.ts'

/** A mirror partition, with its location at the source as known when the request was built. */
export interface LocatedPartition extends SourcePartition {
  readonly led: MirrorPartition
}

/**
 * Afterwards each partition is validated for this connection (`compared`), stopped, or backing off. Returns false if
 * the source's metadata appears to be stale. Rejects with `TransportFault`.
 */
export async function compareHistories(
  deps: MirrorDeps,
  over: { readonly link: SourceLink; readonly connection: string },
  mirrored: readonly LocatedPartition[],
): Promise<boolean> {
  const requested = mirrored.map((copy) => {
    const end = copy.led.end()
    // An empty log has no epoch to query, so use the current epoch, which ends at the source's log end.
    return { ...copy, end, epoch: lastSourceEpoch(copy.led.noted(), end) ?? copy.leaderEpoch }
  })
  const ends = await fetchEpochEndOffsets(over.link, requested)
  const starts = await listEnds(over.link, requested, 'earliest')
  const notes: Note[] = []
  let isCurrent = true
  for (const { led, end, epoch, ...source } of requested) {
    if (!led.isCopying() || led.end().endOffset !== end.endOffset) continue
    const [epochEnd, start] = [ends.get(nameOf(source)), starts.get(nameOf(source))]
    const errorCode = [epochEnd, start].find((one) => one?.errorCode !== 0)?.errorCode ?? 0
    const startOffset = start?.offset ?? -1
    if (errorCode !== 0 || epochEnd === undefined || epochEnd.endOffset < 0 || startOffset < 0) {
      led.rest(errorCode === 0 ? unknownEpoch(epoch, source) : sourceErrorMessage(errorCode))
      isCurrent = false
      continue
    }
    const copy = led.noted()
    const history = { startOffset, epoch: epochEnd.leaderEpoch, epochEndOffset: epochEnd.endOffset }
    const halt = checkHistory(copy, end, history)
    if (halt !== undefined) notes.push(haltNote(led, halt))
    else {
      led.compared = { sourceEpoch: source.leaderEpoch, connection: over.connection }
      if (copy.beginsAt === undefined)
        notes.push({ led, copy: { ...led.planNote(), beginsAt: offset(startOffset) } })
    }
  }
  await storeNotes(deps, notes)
  return isCurrent
}

/** Describes an error code that the source returned for a partition. */
export function sourceErrorMessage(errorCode: number): string {
  const name = errorName(errorCode)
  const advice = name.endsWith('AUTHORIZATION_FAILED')
    ? ': the mirror needs the Read permission'
    : ''
  return `the source returned ${name}${advice}`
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
      partitions.map((one) => [nameOf({ topic, partition: one.partition }), one] as const),
    ),
  )
}
