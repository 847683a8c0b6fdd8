/** Reads ranges of a partition from another replica or from tiered storage, and verifies what arrives. */
import { concatBytes } from '../../base/bytes.ts'
import { type Epoch, offset, type Offset } from '../../base/id.ts'
import { type Outcome, reject } from '../../protocol/core/api/error-code.ts'
import {
  type ReadRangeRequest,
  type ReadRangeResponse,
} from '../../protocol/core/api/read-range.ts'
import { leaderEpoch, nextOffset } from '../../protocol/core/record/batch-header.ts'
import { type EpochRange, type IntactPart } from '../partitions/core/repair/range-parts.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type RemoteRecords } from '../partitions/remote-records.ts'
import { type Clock } from '../../ports/clock.ts'
import { sleep } from '../../runtime/sleep.ts'
import { batchesOf, bodiesAreValid, describeRun, minOffset } from '../storage/log/run.ts'

/** Resolves with undefined if no response arrives. */
export type SendRead = (
  request: ReadRangeRequest,
) => Promise<Outcome<ReadRangeResponse> | undefined>

/** Ends the work with one source. `unsupported`: its release serves no ranges. `behind`: it may have values whose tombstones are gone. */
export class SourceUnavailable extends Error {
  override readonly name = 'SourceUnavailable'
  readonly reason: 'unsupported' | 'later' | 'behind'

  constructor(reason: SourceUnavailable['reason'] = 'later') {
    super(reason)
    this.reason = reason
  }
}

/** What a source has from `first` up to `next`. */
export interface SourceRange extends IntactPart, Pick<ReadRangeResponse, 'state' | 'isCompacted'> {
  readonly supersededBy: Offset
  /** The local log has the newer records for whose sake the source has removed older ones. */
  readonly isSameHistory: boolean
}

export const readTimeoutMs = 5000
const storePollMs = 50

/** Reads in offset order. It keeps the last response, which often covers several local extents. */
export class RangeSource {
  readonly #hosted: HostedPartition
  readonly #send: SendRead
  readonly #options: Pick<ReadRangeRequest, 'decidedBelow' | 'omitsRecords'>
  #last: (SourceRange & { readonly epoch: Epoch }) | undefined

  constructor(
    hosted: HostedPartition,
    send: SendRead,
    options: Partial<Pick<ReadRangeRequest, 'decidedBelow' | 'omitsRecords'>> = {},
  ) {
    this.#hosted = hosted
    this.#send = send
    this.#options = { decidedBelow: offset(0), omitsRecords: false, ...options }
  }

  /** Yields ranges that cover the offsets of `range` that are not deleted. They may extend beyond it. */
  async *read({ first, next, epoch }: EpochRange): AsyncGenerator<SourceRange, void> {
    for (let at = first; at < next;) {
      const from = offset(Math.max(at, this.#hosted.log.startOffset()))
      if (from >= next) return
      const last = this.#last
      const isKnown = last?.epoch === epoch && last.first <= from && from < last.next
      const range = isKnown ? last : await this.#request(from, epoch)
      this.#last = { ...range, epoch }
      // The log start offset may lie inside the first batch.
      yield from > at ? { ...range, first: minOffset(at, range.first) } : range
      at = range.next
    }
  }

  async #request(from: Offset, epoch: Epoch): Promise<SourceRange> {
    const { topicId, partition, log } = this.#hosted
    const outcome = await this.#send({ topicId, partition, offset: from, epoch, ...this.#options })
    if (outcome?.ok !== true)
      throw new SourceUnavailable(outcome?.code === 'UNSUPPORTED_VERSION' ? 'unsupported' : 'later')
    const { state, nextOffset: next, records, isCompacted, supersededBy } = outcome.value
    const bytes = concatBytes(records)
    const run = describeRun([bytes], offset(0))
    const isValid = bytes.length === 0 || (run?.epoch === epoch && bodiesAreValid(bytes))
    if (!isValid || next <= from) throw new SourceUnavailable()
    const isSameHistory =
      supersededBy <= log.startOffset() ||
      (supersededBy <= log.endOffset() &&
        log.epochs().epochAt(offset(supersededBy - 1)) === outcome.value.supersededEpoch)
    const batches = batchesOf(bytes)
    return { first: from, next, batches, state, isCompacted, supersededBy, isSameHistory }
  }
}

/** Divides a log by leader epoch. */
export function epochRanges(log: HostedPartition['log']): readonly EpochRange[] {
  const entries = [...log.epochs().entries()]
  return entries.map(({ epoch, startOffset: first }, index) => {
    return { first, next: entries[index + 1]?.startOffset ?? log.endOffset(), epoch }
  })
}

/** Lets tiered storage respond like a replica. */
export function sendToStore(remote: RemoteRecords, clock: Clock, signal: AbortSignal): SendRead {
  return async ({ offset: from, epoch }) => {
    const respond = (records: readonly Uint8Array[]): Outcome<ReadRangeResponse> => {
      const last = records.at(-1)
      const next = last === undefined ? offset(Number.MAX_SAFE_INTEGER) : nextOffset(last, 0)
      const state = last === undefined ? 'absent' : 'intact'
      const history = { isCompacted: false, supersededBy: offset(0) }
      return { ok: true, value: { state, nextOffset: next, records, ...history } }
    }
    for (let waitedMs = 0; waitedMs < readTimeoutMs && !signal.aborted; waitedMs += storePollMs) {
      const { slices, fault } = remote.read({
        from,
        upTo: offset(Number.MAX_SAFE_INTEGER),
        bytesMax: 1024 * 1024,
      })
      if (fault !== undefined) return reject('KAFKA_STORAGE_ERROR', fault.message)
      const objects = remote.objects()
      const isStored = objects.some(({ base, next }) => base <= from && from < next)
      if (!isStored && remote.firstOffsetProblem() === undefined) return respond([])
      const batches = slices.flatMap((slice) => batchesOf(slice))
      if (batches.length > 0) return respond(batches.filter((one) => leaderEpoch(one, 0) === epoch))
      await sleep(clock, storePollMs, signal)
    }
    return undefined
  }
}
