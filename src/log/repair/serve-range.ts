/** Responds to another replica's request for a range of a local log. It serves only batches that it has verified. */
import { offset, type Offset } from '../../base/id.ts'
import { type Outcome, reject } from '../../protocol/core/api/error-code.ts'
import {
  type ReadRangeRequest,
  type ReadRangeResponse,
} from '../../protocol/core/api/read-range.ts'
import {
  baseOffset,
  isControl,
  isTransactional,
  nextOffset,
  producerId,
} from '../../protocol/core/record/batch-header.ts'
import { hideAborted } from '../partitions/core/producers/hide-aborted.ts'
import { isIntact } from '../partitions/core/repair/range-parts.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type Partitions } from '../partitions/partitions.ts'
import { type StorageFailureHandler } from '../partitions/storage-failure-handler.ts'
import { StorageFault } from '../../ports/fault.ts'
import { batchesOf, minOffset } from '../storage/log/run.ts'
import { type PartitionLog } from '../storage/partition-log.ts'

type Contents = Pick<ReadRangeResponse, 'state' | 'nextOffset' | 'records'>

const readBytesMax = 1024 * 1024
const endless = offset(Number.MAX_SAFE_INTEGER)

export async function serveRange(
  deps: { readonly partitions: Partitions; readonly storage: StorageFailureHandler },
  request: ReadRangeRequest,
): Promise<Outcome<ReadRangeResponse>> {
  const hosted = deps.partitions.find(request)
  if (hosted === undefined) return reject('NOT_READY', 'this broker has not opened that replica')
  const { log } = hosted
  try {
    const read = await readContents(log, request)
    const contents = request.offset < request.decidedBelow ? decided(hosted, request, read) : read
    if (contents === undefined) return reject('NOT_READY', 'its producer state is still loading')
    const supersededBy = log.supersededBy() > log.startOffset() ? log.supersededBy() : offset(0)
    const supersededEpoch =
      supersededBy > 0 && supersededBy <= log.endOffset()
        ? log.epochs().epochAt(offset(supersededBy - 1))
        : undefined
    const isCompacted = compactedTo(log) > request.offset
    const history = { supersededBy, ...(supersededEpoch !== undefined && { supersededEpoch }) }
    return { ok: true, value: { ...contents, isCompacted, ...history } }
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    return reject('KAFKA_STORAGE_ERROR', cause.message)
  } finally {
    deps.storage.checkCorruption(hosted)
  }
}

/** Below this offset, the log may lack records that were appended. */
export function compactedTo(log: PartitionLog): Offset {
  return offset(Math.max(log.cleanedTo(), log.supersededBy()))
}

/** Reads what a log has at an offset of a leader epoch. Throws `StorageFault` if that is unknown for now. */
export async function readContents(
  log: PartitionLog,
  request: Pick<ReadRangeRequest, 'offset' | 'epoch' | 'omitsRecords'>,
): Promise<Contents> {
  const { offset: from, epoch } = request
  const endOfEpoch = (): Offset | undefined =>
    from < log.endOffset() && log.epochs().epochAt(from) === epoch
      ? log.epochs().endOffsetFor(epoch, log.endOffset())?.endOffset
      : undefined
  if (from < log.startOffset())
    return { state: 'absent', nextOffset: log.startOffset(), records: [] }
  const upTo = endOfEpoch()
  if (upTo === undefined) return { state: 'absent', nextOffset: endless, records: [] }
  const contents = await (request.omitsRecords ? verify(log, from, upTo) : read(log, from, upTo))
  if (contents.nextOffset <= from || (endOfEpoch() ?? 0) < upTo)
    throw new StorageFault('closed', `the log has changed at offset ${from}`)
  return contents
}

async function read(log: PartitionLog, from: Offset, upTo: Offset): Promise<Contents> {
  try {
    const query = { from, upTo, bytesMax: readBytesMax, verifiesBodies: true }
    const { slices, nextOffset: next } = await log.read(query)
    return { state: 'intact', nextOffset: next, records: slices }
  } catch (cause) {
    if (!(cause instanceof StorageFault) || cause.code !== 'corrupt') throw cause
    const part = (await log.inspect(from))?.parts.find(({ next }) => next > from)
    if (part === undefined) throw cause
    const records = (isIntact(part) ? part.batches : (part.unproven ?? [])).filter(
      (batch) => nextOffset(batch, 0) > from,
    )
    return { state: isIntact(part) ? 'intact' : 'corrupt', nextOffset: part.next, records }
  }
}

/** A read could be served from memory. Batches without a row are also in the journal, or were just written. */
async function verify(log: PartitionLog, from: Offset, upTo: Offset): Promise<Contents> {
  let checked = await log.verify(from)
  // The first call stops where it finds corruption.
  if (checked?.next === from) checked = await log.verify(from)
  const state = checked?.isCorrupt === true ? 'corrupt' : 'intact'
  return { state, nextOffset: minOffset(checked?.next ?? upTo, upTo), records: [] }
}

/** The caller may have compacted these transactions away, and then does not know their outcome. */
function decided(
  { producers }: HostedPartition,
  { offset: from, decidedBelow }: ReadRangeRequest,
  contents: Contents,
): Contents | undefined {
  const batches = contents.records.flatMap((slice) => batchesOf(slice))
  const needsOutcome = (batch: Uint8Array): boolean =>
    isTransactional(batch, 0) && !isControl(batch, 0) && baseOffset(batch, 0) < decidedBelow
  if (contents.state !== 'intact' || !batches.some(needsOutcome)) return contents
  if (!producers.isCurrent()) return undefined
  const open = new Map(producers.openTransactions().map((one) => [one.producerId, one.first]))
  const undecided = batches.find((batch) => {
    const base = baseOffset(batch, 0)
    const isOpen = (open.get(producerId(batch, 0)) ?? Infinity) <= base
    return needsOutcome(batch) && (isOpen || producers.isUndecided(base))
  })
  const next = undecided === undefined ? contents.nextOffset : baseOffset(undecided, 0)
  if (undecided !== undefined && next <= from)
    return { state: 'undecided', nextOffset: nextOffset(undecided, 0), records: [] }
  const known = batches.filter((batch) => baseOffset(batch, 0) < next)
  const records = hideAborted(known, producers.abortedIn(from, next))
  return { state: 'intact', nextOffset: next, records }
}
