/**
 * Writes dead-letter records for Kafka's share consumers (KIP-1191) to the group's configured topic. SDK workers write
 * their own. A record stays in flight until its dead-letter record is committed, so a crash may cause a duplicate, but
 * no record is dropped without a warning.
 */
import { MalformedBytesError } from '../../../../base/bytes.ts'
import {
  epoch,
  type NodeId,
  offset,
  partitionIndex,
  type PartitionIndex,
  type TopicId,
} from '../../../../base/id.ts'
import { type ItemError } from '../../../../protocol/core/api/error-code.ts'
import { localNodePrincipal } from '../../../../protocol/core/api/request-context.ts'
import { type GroupConfig } from '../../../../config/settings/group-settings.ts'
import { validateDeadLetterTopic } from '../../core/share-config.ts'
import { baseOffset, lastOffset } from '../../../../protocol/core/record/batch-header.ts'
import { headerCountMax, type RecordView } from '../../../../protocol/core/record/batch-reader.ts'
import { encodeBatch, type RecordToEncode } from '../../../../protocol/core/record/batch-writer.ts'
import { brokerDeadLetterHeaders } from '../../../../protocol/core/record/dead-letter-headers.ts'
import { type ArchivedRange } from '../../core/partition/share-partition.ts'
import { openBatch } from '../../../../ports/compressor.ts'
import { StorageFault } from '../../../../ports/fault.ts'
import { type LeaderLookup } from '../../../../log/state-machine/leader-calls.ts'
import { type BrokerDeps } from '../../../../log/broker/broker-deps.ts'
import { type LeaderSharePartition } from './leader-share-partition.ts'
import { readRecords } from './read-records.ts'

const timeoutMs = 10_000
/** A failure is logged once it has lasted this long, and then at the interval. */
const warnAfterMs = 1000
const warnIntervalMs = 60_000

const reasons = {
  rejected: 'Offset rejected by client.',
  exhausted: 'Offset delivery count exceeded the threshold.',
}

interface DeadLetterTask {
  readonly share: LeaderSharePartition
  readonly config: () => GroupConfig
  readonly signal: AbortSignal
}

type Content = Omit<RecordToEncode, 'timestampMs'>

/** Writes dead-letter records, one source batch at a time, until none is pending or this broker loses ownership. */
export async function writeDeadLetters(deps: BrokerDeps, task: DeadLetterTask): Promise<void> {
  const { share, config, signal } = task
  const { clock, telemetry } = deps.ports
  const leader: LeaderLookup = () =>
    targetOf(deps, share, config()['errors.deadletterqueue.topic.name'])?.leader
  let retries = deps.leaderCalls.retries(leader, { signal })
  let warnAtMs: number | undefined
  while (!signal.aborted && share.isOwned()) {
    const due = share.state.nextToDeadLetter()
    if (due === undefined) return
    const error = await writeBatch(deps, task, due)
    share.stateChanged()
    if (error === undefined) {
      retries = deps.leaderCalls.retries(leader, { signal })
      warnAtMs = undefined
      continue
    }
    warnAtMs ??= clock.nowMs() + warnAfterMs
    if (clock.nowMs() >= warnAtMs) {
      warnAtMs = clock.nowMs() + warnIntervalMs
      const { groupId, hosted } = share
      const reason = `The dead-letter record for ${hosted.topicName}-${hosted.partition} at offset ${due.first} is not written yet: ${error.message}`
      telemetry.log('warn', 'share-dead-letter-waits', { groupId, reason })
    }
    if (!(await retries.backOff())) return
  }
}

async function writeBatch(
  deps: BrokerDeps,
  { share, config, signal }: DeadLetterTask,
  due: ArchivedRange,
): Promise<ItemError | undefined> {
  const { clock } = deps.ports
  const caller = { principal: localNodePrincipal, listener: '', clientId: '', peer: '' }
  const context = { ...caller, deadlineAtMs: clock.nowMs() + timeoutMs, signal }
  const read = await readRecords(
    deps,
    share,
    { from: due.first, bytesMax: 1, isolation: 'uncommitted' },
    context,
  )
  if (read === undefined) return { code: 'NOT_READY', message: 'its record cannot be read now' }
  const [batch] = read.records
  if (batch === undefined) return read.error
  const range = { first: due.first, last: offset(Math.min(due.last, lastOffset(batch, 0))) }
  const topic = config()['errors.deadletterqueue.topic.name']
  // The dead-letter topic was unset while these records were pending.
  if (topic === '') share.logDiscarded({ ...due, ...range })
  if (due.phase === 'exhausted') share.jobs.noteExhausted({ ...due, ...range })
  const contents = topic === '' ? [] : await recordsOf(deps, batch, range)
  for (const [at, record] of contents) {
    const content = contentOf(record)
    const headers = headersOf(share, due, at)
    const fullRecord = { ...content, headers: [...(content.headers ?? []), ...headers] }
    const isCopied = config()['errors.deadletterqueue.copy.record.enable']
    let error = await send(deps, { share, topic, signal }, isCopied ? fullRecord : { headers })
    // If the record is too large or lacks a required key, write only the headers that locate the original.
    if (isCopied && (error?.code === 'MESSAGE_TOO_LARGE' || error?.code === 'INVALID_RECORD'))
      error = await send(deps, { share, topic, signal }, { headers })
    if (error !== undefined) return error
    share.state.skip({ first: due.first, last: offset(at) })
  }
  share.state.skip(range)
  return undefined
}

/** Returns a batch's records in a range, by offset. If the batch cannot be decoded, its offsets map to undefined. */
async function recordsOf(
  { ports }: BrokerDeps,
  batch: Uint8Array,
  { first, last }: { readonly first: number; readonly last: number },
): Promise<ReadonlyMap<number, RecordView | undefined>> {
  const contents = new Map<number, RecordView | undefined>()
  try {
    const cursor = await openBatch(ports.compressor, batch, 0)
    while (cursor.next() && cursor.offset <= last) {
      if (cursor.offset >= first) contents.set(cursor.offset, cursor.view())
    }
  } catch (cause) {
    if (!(cause instanceof MalformedBytesError || cause instanceof StorageFault)) throw cause
    for (let at = Math.max(first, baseOffset(batch, 0)); at <= last; at++)
      contents.set(at, undefined)
  }
  return contents
}

/** Omits the content of a record whose headers are malformed or too many. */
function contentOf(record: RecordView | undefined): Content {
  if (record === undefined || record.headerCount() > headerCountMax) return {}
  const [key, value] = [record.key(), record.value()]
  try {
    return { ...(key && { key }), ...(value && { value }), headers: record.headers() }
  } catch (cause) {
    if (!(cause instanceof MalformedBytesError)) throw cause
    return {}
  }
}

function headersOf(
  { hosted, groupId }: LeaderSharePartition,
  { deliveryCount, phase }: ArchivedRange,
  at: number,
): NonNullable<Content['headers']> {
  const { topicName: topic, partition } = hosted
  const info = { reason: reasons[phase], topic, partition, offset: at, group: groupId }
  return brokerDeadLetterHeaders(info, deliveryCount)
}

/** The partition of the dead-letter topic that receives the records of `share`. Undefined if the topic does not exist. */
function targetOf(
  { metadata }: BrokerDeps,
  share: LeaderSharePartition,
  topic: string,
):
  | {
      readonly topicId: TopicId
      readonly partition: PartitionIndex
      readonly leader: NodeId | undefined
    }
  | undefined {
  const { topicIds, topics } = metadata.current()
  const topicId = topicIds.get(topic)
  if (topicId === undefined) return undefined
  const all = topics.get(topicId)?.partitions ?? []
  const partition = partitionIndex(share.hosted.partition % all.length)
  return { topicId, partition, leader: all[partition]?.leader }
}

async function send(
  deps: BrokerDeps,
  to: {
    readonly share: LeaderSharePartition
    readonly topic: string
    readonly signal: AbortSignal
  },
  content: Content,
): Promise<ItemError | undefined> {
  const { metadata, leaderCalls, ports } = deps
  const target = targetOf(deps, to.share, to.topic)
  const problem = validateDeadLetterTopic(metadata.current(), to.topic)
  if (target === undefined || problem !== undefined)
    return { code: 'INVALID_CONFIG', message: problem ?? '' }
  const { topicId, partition } = target
  const leader: LeaderLookup = () => targetOf(deps, to.share, to.topic)?.leader
  const records = encodeBatch({
    records: [{ ...content, timestampMs: Math.floor(ports.clock.wallMs()) }],
    baseOffset: offset(0),
    leaderEpoch: epoch(0),
  })
  const request = { acks: 'all', partitions: [{ topicId, partition, records }] } as const
  const options = { timeoutMs, signal: to.signal }
  const outcome = await leaderCalls.attempt(leader, { api: 'produce', request }, options)
  if (outcome !== undefined) return outcome.ok ? outcome.value.partitions[0]?.error : outcome
  return { code: 'LEADER_NOT_AVAILABLE', message: `${to.topic}-${partition} does not respond` }
}
