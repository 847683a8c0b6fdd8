/** Compares the histories of copies with the source's before anything is fetched for them: `core/mirror/history.ts` judges. */
import { offset } from '../../base/id.ts'
import { judgeHistory, lastSourceEpoch } from '../../core/mirror/history.ts'
import { errorName } from '../../core/wire/as-client.ts'
import { offsetForLeaderEpochApi } from '../../core/wire/schemas/log.ts'
import { haltNote, type LedCopy, type Note, storeNotes } from './led-copy.ts'
import { type MirrorParts } from './mirror-parts.ts'
import { byTopic, listEnds, nameOf, type SourcePartition } from './source-cluster.ts'
import { type SourceLink } from './source-link.ts'

/** A copy, and the place at which the source was said to have it when a request was made. */
export interface PlacedCopy extends SourcePartition {
  readonly led: LedCopy
}

/**
 * Afterwards each copy is `compared` over this connection, or is stopped, or rests. False when the source's layout seems to be out
 * of date. Rejects with `TransportFault`.
 */
export async function compareCopies(
  parts: MirrorParts,
  over: { readonly link: SourceLink; readonly connection: string },
  copies: readonly PlacedCopy[],
): Promise<boolean> {
  const asked = copies.map((copy) => {
    const end = copy.led.end()
    // Without a record there is no epoch to ask for: the present one ends where the source's log does.
    return { ...copy, end, epoch: lastSourceEpoch(copy.led.noted(), end) ?? copy.leaderEpoch }
  })
  const ends = await askEpochEnds(over.link, asked)
  const starts = await listEnds(over.link, asked, 'earliest')
  const notes: Note[] = []
  let isCurrent = true
  for (const { led, end, epoch, ...place } of asked) {
    if (!led.isCopying() || led.end().endOffset !== end.endOffset) continue
    const [epochEnd, start] = [ends.get(nameOf(place)), starts.get(nameOf(place))]
    const errorCode = [epochEnd, start].find((one) => one?.errorCode !== 0)?.errorCode ?? 0
    const startOffset = start?.offset ?? -1
    if (errorCode !== 0 || epochEnd === undefined || epochEnd.endOffset < 0 || startOffset < 0) {
      led.rest(errorCode === 0 ? unknownEpoch(epoch, place) : refusedSentence(errorCode))
      isCurrent = false
      continue
    }
    const copy = led.noted()
    const history = { startOffset, epoch: epochEnd.leaderEpoch, epochEndOffset: epochEnd.endOffset }
    const halt = judgeHistory(copy, end, history)
    if (halt !== undefined) notes.push(haltNote(led, halt))
    else {
      led.compared = { sourceEpoch: place.leaderEpoch, connection: over.connection }
      if (copy.beginsAt === undefined)
        notes.push({ led, copy: { ...led.planNote(), beginsAt: offset(startOffset) } })
    }
  }
  await storeNotes(parts, notes)
  return isCurrent
}

/** Says what the source answered for a partition. */
export function refusedSentence(errorCode: number): string {
  const name = errorName(errorCode)
  const advice = name.endsWith('AUTHORIZATION_FAILED')
    ? ': the mirror needs the Read permission'
    : ''
  return `the source returned ${name}${advice}`
}

function unknownEpoch(epoch: number, { leaderEpoch }: SourcePartition): string {
  return `the source, at leader epoch ${leaderEpoch}, does not know epoch ${epoch}: if it was restored or recreated, mirror the topic again from the start`
}

async function askEpochEnds(
  link: SourceLink,
  asked: readonly (SourcePartition & { readonly epoch: number })[],
): Promise<ReadonlyMap<string, { errorCode: number; leaderEpoch: number; endOffset: number }>> {
  const topics = byTopic(asked).map(([topic, places]) => ({
    topic,
    partitions: places.map(({ partition, leaderEpoch, epoch }) => ({
      partition,
      currentLeaderEpoch: leaderEpoch,
      leaderEpoch: epoch,
    })),
  }))
  const request = { replicaId: -1, topics }
  const answer = await link.ask(offsetForLeaderEpochApi, request, { min: 2, max: 4 })
  return new Map(
    answer.topics.flatMap(({ topic, partitions }) =>
      partitions.map((one) => [nameOf({ topic, partition: one.partition }), one] as const),
    ),
  )
}
