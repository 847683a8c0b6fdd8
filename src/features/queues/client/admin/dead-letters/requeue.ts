/**
 * Writes dead-lettered records back to their topic. If one was a dead job of a queue, its status then leads to the new
 * record, so the job's ID still finds it and it is no longer listed as dead.
 */
import { offset, partitionIndex, type TopicId } from '../../../../../base/id.ts'
import { type JobDescription } from '../../../core/api/jobs.ts'
import { partitionOfKey } from '../../../../../client/core/murmur2.ts'
import { type RecordHeader } from '../../../../../protocol/core/record/batch-writer.ts'
import { parseRecordId, recordIdOf } from '../../../../../protocol/core/record/record-id.ts'
import {
  retryGroupHeader,
  withoutRetryGroup,
} from '../../../../../protocol/core/record/retry-group-header.ts'
import { retryHeadersOf } from '../../../../../protocol/core/record/retry-headers.ts'
import { sleep } from '../../../../../runtime/sleep.ts'
import { type ClusterView } from '../../../../../client/cluster/cluster-view.ts'
import { type Deadline } from '../../../../../client/cluster/deadline.ts'
import { isAuthorizationError } from '../../../../../client/cluster/permissions.ts'
import {
  existingTopic,
  requestAnyBroker,
} from '../../../../../client/cluster/request-any-broker.ts'
import { JobFinder } from '../jobs/job-finder.ts'
import { ScheduledClient } from '../../schedules/scheduled-admin.ts'
import { SluiceError } from '../../../../../client/errors.ts'
import { retryJobs } from '../discard-jobs.ts'
import { JobLookups } from '../jobs/job-lookups.ts'
import { readConfigs } from '../queue-limit-configs.ts'
import {
  isOutboxId,
  jobIdIn,
  uniqueIdIn,
  withDeadOffset,
  withJobIdHeader,
} from '../../../../../protocol/core/record/job-id-header.ts'
import { queueOf } from '../../../../../cluster/ownership/core/names.ts'
import { uniqueFields } from '../../producer/scheduled-router.ts'
import { type ProducerRecord, type SendResult } from '../../../../../client/records.ts'

/** A record, and where a group dead-lettered it. */
export interface DeadRecord {
  readonly partition: number
  readonly offset: number
  readonly jobId: string | undefined
  readonly key: Uint8Array | undefined
  readonly value: Uint8Array | undefined
  readonly headers: readonly RecordHeader[]
}

export interface RequeueCall {
  readonly cluster: ClusterView
  readonly writer: {
    readonly send: (
      topic: string,
      record: ProducerRecord<Uint8Array, Uint8Array | undefined> & Pick<DeadRecord, 'headers'>,
    ) => Promise<SendResult>
  }
  readonly topic: string
  readonly group: string | undefined
  readonly deadline: () => Deadline
  /** Handlers receive a dead job under its old ID. */
  readonly keepsIds?: boolean
  /** Every group receives the records, not only `group`. */
  readonly allGroups: boolean | undefined
}

/** What the group knows about the records. */
interface DeadJobs {
  readonly jobs: ReadonlyMap<DeadRecord, JobDescription>
  readonly firstPartitionCount?: number | undefined
}

/** A worker reports a dead job just after it has written the dead-letter record. */
const reportWait = { pauseMs: 50, count: 40 }

/**
 * Returns the outcome of each record: false if it stays dead, because an unfinished job has its `uniqueId`. A job that
 * was already retried is not written again. If the statuses could not be updated, one more rejection follows, which the
 * caller throws once it has marked the written records as handled.
 */
export async function requeue(
  call: RequeueCall,
  records: readonly DeadRecord[],
): Promise<readonly PromiseSettledResult<boolean>[]> {
  const { cluster, writer, topic, group = '', deadline } = call
  const described = await existingTopic(cluster, topic, deadline())
  const message = `the source topic ${topic} no longer exists: create it, or delete its dead-letter records`
  if (described?.id === undefined) throw new SluiceError('UNKNOWN_TOPIC_OR_PARTITION', message)
  const count = described.partitions.length
  const { jobs, firstPartitionCount = count } = await describeDead(call, described.id, records)
  const mark = await markOf(call)
  const links: Parameters<typeof retryJobs>[2][number][] = []
  const sent = records.map(async (record) => {
    const { key, value, headers, jobId } = record
    const job = jobs.get(record)
    if (job?.successor !== undefined && jobId !== undefined) return true
    const isDead = job?.state === 'dead'
    const partition = partitionOf(record, firstPartitionCount, count)
    const uniqueId = group === queueOf(topic) ? uniqueIdIn(headers) : undefined
    const copy = {
      key,
      value,
      ...(partition < count && { partition }),
      ...(uniqueId !== undefined && uniqueFields(uniqueId)),
    }
    const own = withoutRetryGroup(headers)
    const required = uniqueId === undefined ? own : withDeadOffset(own, record.offset)
    const keepsId = call.keepsIds === true && (isDead || job?.state === 'unknown')
    const choices = [required]
    if (uniqueId === undefined && keepsId && jobId !== undefined)
      choices.unshift(withJobIdHeader(own, jobId))
    const written = await writeFirstThatFits(
      async (each) => writer.send(topic, { ...copy, headers: each }),
      choices.flatMap((each) => (mark === undefined ? [each] : [[mark, ...each], each])),
    )
    if (
      uniqueId !== undefined &&
      written.isDuplicate === true &&
      written.scheduleId !== (await scheduleIdOfJob(call, jobIdIn(headers)))
    )
      return false
    if (!isDead || written.offset < 0) return true
    const successor = { partition: written.partition, offset: offset(written.offset) }
    links.push({
      topic,
      partition: job.partition,
      first: job.offset,
      last: job.offset,
      report: { successor },
    })
    return true
  })
  const outcomes = await Promise.allSettled(sent)
  try {
    if (links.length > 0) await retryJobs(cluster, group, links, deadline())
  } catch (cause) {
    // The records are written, so the caller must go on to mark them as handled.
    if (!(cause instanceof SluiceError)) throw cause
    const message = `the jobs were written to ${topic} and will run, but group ${group} may still list them as dead. Do not retry them again. Their status update failed: ${cause.message}`
    const reason = new SluiceError(cause.code, message, {
      isRetriable: false,
      outcome: 'unknown',
      cause,
    })
    return [...outcomes, { status: 'rejected', reason }]
  }
  return outcomes
}

/** The ID from an outbox is an alias of the job's `scheduleId`. */
async function scheduleIdOfJob(
  { cluster, topic, deadline }: RequeueCall,
  jobId: string | undefined,
): Promise<string | undefined> {
  if (jobId === undefined || !isOutboxId(jobId)) return jobId
  const finder = new JobFinder(cluster, new ScheduledClient(cluster, 0))
  return finder.scheduleIdOf(jobId, { topic, deadline: deadline() })
}

/**
 * Writes records to the retry topic of the group that failed on them. A job becomes a retry record without attempts, so
 * its handler sees the original, and its status leaves `dead` when a worker starts it.
 */
export async function sendToGroup(
  call: RequeueCall,
  retryTopic: string,
  records: readonly DeadRecord[],
): Promise<readonly PromiseSettledResult<boolean>[]> {
  const { cluster, writer, topic, group = '', deadline } = call
  const topicId = (await existingTopic(cluster, topic, deadline()))?.id
  const retryTopicId = (await existingTopic(cluster, retryTopic, deadline()))?.id
  if (topicId === undefined || retryTopicId === undefined)
    throw new SluiceError(
      'UNKNOWN_TOPIC_OR_PARTITION',
      `topic ${topic} or ${retryTopic} was deleted`,
    )
  const { jobs } = await describeDead(call, topicId, records)
  const sent = records.map(async (record) => {
    const { key, value, partition, offset: at, jobId } = record
    const job = jobs.get(record)
    if (job?.successor !== undefined && jobId !== undefined) return true
    const originId = job?.originId ?? parseRecordId(jobId ?? '')?.originId ?? topicId
    const retry = {
      id: recordIdOf(originId, partition, at),
      priorAttempts: 0,
      timestampMs: Math.floor(cluster.ports.clock.wallMs()),
      owner: { retryTopicId, topicId, topic, group },
    }
    const headers = [...record.headers, ...(jobId === undefined ? [] : retryHeadersOf(retry))]
    await writer.send(retryTopic, { key, value, headers })
    return true
  })
  return Promise.allSettled(sent)
}

/** Returns the header that hides a retry from other groups, or undefined if they must receive it. */
async function markOf({
  cluster,
  topic,
  group = '',
  allGroups,
  deadline,
}: RequeueCall): Promise<RecordHeader | undefined> {
  if (allGroups === true || group === '') return undefined
  try {
    const resource = { type: 'topic', name: topic } as const
    const configs = await readConfigs(cluster, resource, { deadline: deadline() })
    // Compaction replaces the original with the retry, so a group that skipped it would lose the key.
    if (configs['cleanup.policy']?.includes('compact') === true) return undefined
  } catch (cause) {
    // The router lets this denial pass only for a job queue, which is not compacted.
    if (!isAuthorizationError(cause)) throw cause
  }
  return retryGroupHeader(topic, group)
}

/** A record at the size limit has no space for further headers. */
async function writeFirstThatFits(
  write: (headers: readonly RecordHeader[]) => Promise<SendResult>,
  choices: readonly (readonly RecordHeader[])[],
): Promise<SendResult> {
  let rejection: unknown
  for (const headers of choices) {
    try {
      return await write(headers)
    } catch (cause) {
      if (!(cause instanceof SluiceError) || cause.code !== 'MESSAGE_TOO_LARGE') throw cause
      rejection = cause
    }
  }
  throw rejection
}

/** A record returns to its partition, unless its key chose that and has moved since because partitions were added. */
function partitionOf({ key, partition }: DeadRecord, firstCount: number, count: number): number {
  for (let earlier = firstCount; key !== undefined && earlier < count; earlier++)
    if (partitionOfKey(key, earlier) === partition) return partitionOfKey(key, count)
  return partition
}

/** Knows nothing about a consumer group, or a group that the caller may not describe. */
async function describeDead(
  { cluster, group: groupId = '', deadline }: RequeueCall,
  topicId: TopicId,
  records: readonly DeadRecord[],
): Promise<DeadJobs> {
  const jobs = new Map<DeadRecord, JobDescription>()
  if (groupId === '') return { jobs }
  const lookups = new JobLookups(cluster)
  const describe = async (record: DeadRecord): Promise<void> => {
    // Any producer can write the headers of a dead-letter record.
    const at = parseRecordId(recordIdOf(topicId, record.partition, record.offset))
    if (at === undefined) return
    const position = { topicId, partition: partitionIndex(at.partition), offset: offset(at.offset) }
    let job = await lookups.describe(groupId, position, deadline())
    for (let count = 0; job.state === 'running' && count < reportWait.count; count++) {
      await sleep(cluster.ports.clock, reportWait.pauseMs)
      job = await lookups.describe(groupId, position, deadline())
    }
    // A recreated topic has another job at that offset.
    if ((parseRecordId(record.jobId ?? '')?.originId ?? job.originId) === job.originId)
      jobs.set(record, job)
  }
  try {
    const request = { groupId, topicId, jobs: [] }
    const { firstPartitionCount } = await requestAnyBroker(cluster, 'describe-jobs', request, {
      deadline: deadline(),
    })
    await Promise.all(records.map(describe))
    return { jobs, firstPartitionCount }
  } catch (cause) {
    if (isAuthorizationError(cause)) return { jobs: new Map() }
    throw cause
  }
}
