/** Makes a job run again now, wherever it is: in `__scheduled`, in a backoff, or dead. Every step can be repeated. */
import { producerDefaults } from '../../../../../config/client-defaults.ts'
import {
  defaultRetryTopic,
  deadJobsTopic,
  deadLetterTopicsOf,
  queueOf,
} from '../../../../../cluster/ownership/core/names.ts'
import { jobIdIn, withJobIdHeader } from '../../../../../protocol/core/record/job-id-header.ts'
import { parseRecordId, recordIdOf } from '../../../../../protocol/core/record/record-id.ts'
import { retryNameOf } from '../../../../../protocol/core/record/retry-headers.ts'
import { type TopicReadDeps } from '../read-topic.ts'
import { type ClusterView } from '../../../../../client/cluster/cluster-view.ts'
import { remainingMs } from '../../../../../client/cluster/deadline.ts'
import { isAuthorizationError } from '../../../../../client/cluster/permissions.ts'
import { SluiceError } from '../../../../../client/errors.ts'
import { topicsById } from '../../../../../client/group/topics-by-id.ts'
import { compressingWriter } from '../../../../../client/producer/compressing-writer.ts'
import { Producer } from '../../../../../client/producer/producer.ts'
import { type CallOptions } from '../../../../../client/records.ts'
import { nameOf } from '../../../../../client/topic-handle.ts'
import { type ScheduledAdmin } from '../../schedules/scheduled-admin.ts'
import {
  DeadLetterTopic,
  type StoredDeadLetter,
  readRecordAt,
} from '../dead-letters/dead-letter-topic.ts'
import { retryJobs } from '../discard-jobs.ts'
import { type DelayedJob, type JobQuery, type LoggedJob } from './job-finder.ts'
import { type RetryJobOptions } from './job-types.ts'
import { requeue, type RequeueCall } from '../dead-letters/requeue.ts'
import { RetryRouter } from '../dead-letters/retry-router.ts'

interface RetryCall extends JobQuery {
  readonly cluster: ClusterView
  readonly scheduled: ScheduledAdmin
  readonly call: CallOptions
  readonly options: RetryJobOptions
}

/** Concurrent and repeated retries of one dead job write one record within this time. */
const windowMs = 300_000

/** Returns false if the job is in another state by now, or is dead and another job has its `uniqueId`. */
export async function retryJob(job: LoggedJob | DelayedJob, retry: RetryCall): Promise<boolean> {
  const { cluster, scheduled, group, deadline, call, options } = retry
  const { topic } = job
  if (job.type === 'delayed') return scheduled.deliverNow(job.scheduleId, { ...call, topic })
  const { state, originId, partition, offset, nextAttemptAtMs = Infinity } = job.description
  const at = job.description.retry ?? job.position
  const holding =
    at === job.position ? topic : (await topicsById(cluster, deadline)).get(at.topicId)?.name
  const span = {
    topic: holding ?? topic,
    partition: at.partition,
    first: at.offset,
    last: at.offset,
  }
  // For a dead job this only proves that the cluster and the ACLs allow the link, before anything is written.
  const wasInPartition =
    options.validateOnly !== true &&
    holding !== undefined &&
    (await retryJobs(cluster, group, [span], deadline))
  const name = retryNameOf(recordIdOf(originId, partition, offset), group)
  if (state === 'dead') return retryDead(job, `${name} ${job.description.finishedAtMs ?? 0}`, retry)
  if (wasInPartition) return true
  const retryTopic = options.retryTopic ?? defaultRetryTopic(topic, group)
  const isDelivered = await scheduled.deliverNow({ topic: retryTopic, deduplicationId: name }, call)
  return isDelivered || nextAttemptAtMs <= cluster.ports.clock.wallMs()
}

async function retryDead(
  job: LoggedJob,
  deduplicationId: string,
  retry: RetryCall,
): Promise<boolean> {
  const { cluster, group, id, options } = retry
  const {
    topic,
    description: { originId, partition, offset },
  } = job
  const deps = { cluster, deadline: () => retry.deadline }
  const original = await readRecordAt(deps, { topic, partition, offset })
  const name = nameOf(options.deadLetter ?? (await defaultDeadLetterOf(topic, retry)))
  await new RetryRouter(deps, options).requireSoleReader({ topic, group }, name, id)
  const { letters = [], from } = await lettersOf(
    deps,
    name,
    (one) =>
      one.topic === topic &&
      one.group === group &&
      one.partition === partition &&
      one.offset === offset &&
      (parseRecordId(one.jobId ?? '')?.originId ?? originId) === originId,
  ).catch((cause: unknown) => {
    if (options.deadLetter !== undefined || !isAuthorizationError(cause)) throw cause
    return { letters: undefined, from: undefined }
  })
  const copy = letters.findLast(({ hasContent }) => hasContent)
  const content = original
    ? { ...original.raw(), headers: original.headers }
    : copy && { ...copy.record.raw(), headers: copy.headers }
  if (content === undefined)
    throw new SluiceError(
      'JOB_NOT_FOUND',
      `job ${id} cannot be retried: retention has deleted its record, and ${name} has no copy. Pass its worker's deadLetter topic`,
    )
  if (options.validateOnly === true) return true
  const jobId = jobIdIn(content.headers) ?? recordIdOf(originId, partition, offset)
  const deliveryTimeoutMs = remainingMs(cluster.ports.clock, retry.deadline, 1)
  const producer = new Producer(cluster, { ...producerDefaults, deliveryTimeoutMs })
  const send: RequeueCall['writer']['send'] = async (to, record) =>
    producer
      .send(to, {
        deduplicationId,
        deduplicationWindowMs: windowMs,
        ...record,
        ...(record.deduplicationId === undefined && {
          headers: withJobIdHeader(record.headers, jobId),
        }),
      })
      .catch(async (cause: unknown) => {
        // A record at the size limit has no space for the header, and a deduplicated one is measured before compression.
        if (!(cause instanceof SluiceError) || cause.code !== 'MESSAGE_TOO_LARGE') throw cause
        return compressingWriter(cluster, producer, deliveryTimeoutMs).send(to, record)
      })
  try {
    if (letters.length > 0) await from?.prepare()
    const [outcome, statusUpdate] = await requeue(
      { ...deps, writer: { send }, topic, group, allGroups: options.allGroups },
      [{ ...content, partition, offset, jobId }],
    )
    if (outcome?.status === 'rejected') throw outcome.reason
    if (outcome?.value === false) return false
    await from?.markHandled(producer, 'retry', letters)
    if (statusUpdate?.status === 'rejected') throw statusUpdate.reason
    return true
  } finally {
    await producer.close({ timeoutMs: 0 }).catch(() => undefined) // every send was awaited
  }
}

async function defaultDeadLetterOf(
  topic: string,
  { cluster, group, deadline }: RetryCall,
): Promise<string> {
  const existing = Array.from((await topicsById(cluster, deadline)).values(), ({ name }) => name)
  const found = deadLetterTopicsOf(topic, group).find((name) => existing.includes(name))
  return found ?? deadJobsTopic(queueOf(topic))
}

/** A worker that crashed may have written the record of one job twice. */
async function lettersOf(
  deps: TopicReadDeps,
  name: string,
  isOfJob: (letter: StoredDeadLetter) => boolean,
): Promise<{
  readonly letters: readonly StoredDeadLetter[]
  readonly from: DeadLetterTopic | undefined
}> {
  const from = await DeadLetterTopic.open(deps, name)
  const letters: StoredDeadLetter[] = []
  for await (const letter of from?.unhandled() ?? []) if (isOfJob(letter)) letters.push(letter)
  return { letters, from }
}
