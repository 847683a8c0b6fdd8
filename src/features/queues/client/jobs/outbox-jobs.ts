/**
 * Adds a job in two steps that an outbox separates. The application validates and encodes it without a cluster. The
 * process that reads the outbox then writes it under the ID that the application was given (`core/schedule/aliases.ts`).
 */
import { textOf } from '../../../../base/bytes.ts'
import { RecentMap } from '../../../../base/recent-map.ts'
import { withJobIdHeader } from '../../../../protocol/core/record/job-id-header.ts'
import { type RecordHeader } from '../../../../protocol/core/record/batch-writer.ts'
import { rejectOption } from '../../../../client/handler/options.ts'
import { checkIsObject, checkNames } from '../../../../client/option-checks.ts'
import { encodeRecord } from '../../../../client/producer/encode-record.ts'
import { type Transaction } from '../../../../client/producer/transaction.ts'
import { aliasNameOf } from '../../core/schedule/alias-names.ts'
import { type JobRecord, jobScope } from '../producer/scheduled-router.ts'
import { addHints, JobCodec, jobOptionNames } from './job-codec.ts'
import { type AddJobOptions, type JobQueueOptions } from './job-queue-types.ts'
import { type DeclaredQueue } from './queue-declarer.ts'
import { checkQueueName, definitionOf } from './queue-definition.ts'

/**
 * Options of a job in an outbox. A `delayMs` counts from the call, on the database's clock.
 *
 * So does a `ttlMs`. Duplicates are discarded at delivery, which is also when a deduplication window starts, and the ID of a
 * duplicate finds the original. An ordered queue takes neither a `uniqueId` nor a `deduplicationId`.
 */
export type OutboxJobOptions = Pick<
  AddJobOptions,
  | 'priority'
  | 'delayMs'
  | 'deliverAtMs'
  | 'ttlMs'
  | 'uniqueId'
  | 'deduplicationId'
  | 'ifPending'
  | 'debounceMsMax'
>

/** A job as an outbox stores it, so its field names are a format. */
export interface EncodedJob {
  /** The value, as JSON. */
  readonly json: string
  readonly key?: string | undefined
  /** The `version` of the process that added it. */
  readonly version?: number | undefined
  readonly options: OutboxJobOptions
}

/** A job that is read from an outbox. The times are on the outbox's clock, in ms since the Unix epoch. */
interface StoredJob extends EncodedJob {
  readonly id: string
  readonly addedAtMs: number
  readonly readAtMs: number
}

const codecCountMax = 16
const hints = {
  ...addHints,
  transaction: 'the job is part of the transaction in which its SQL runs',
  signal: 'cancel the SQL statement instead',
  timeoutMs: 'set statement_timeout instead',
}

/** Returns the function that encodes the jobs of a queue. Both throw `SluiceError`, and neither needs a cluster. */
export function jobEncoder<T>(
  name: string,
  queueOptions: JobQueueOptions<T>,
): (value: T, options: OutboxJobOptions) => EncodedJob {
  checkQueueName(name)
  const definition = definitionOf(queueOptions) ?? { version: 0 }
  const codec = new JobCodec({ name, definition, weights: {} }, queueOptions)
  return (value, options) => {
    checkOptions(codec.queue, options)
    const { key } = codec.recordOf(value, options)
    const { value: bytes } = encodeRecord(codec.topicOf(options.priority), { key, value }, 0)
    return { json: bytes ? textOf(bytes) : 'null', key, version: queueOptions.version, options }
  }
}

/** Writes the jobs of an outbox to one queue, under the options that the cluster has for it. */
export class OutboxJobWriter {
  readonly #queue: DeclaredQueue
  /** By the version of the jobs, and whether they have keys. */
  readonly #codecs = new RecentMap<string, JobCodec<EncodedJob>>(codecCountMax)

  constructor(queue: DeclaredQueue) {
    this.#queue = queue
  }

  /** Returns the function that writes a job and its alias. Throws `INVALID_ARGUMENT` if the queue does not take the job. */
  prepare(job: StoredJob): (transaction: Transaction) => Promise<void> {
    const { id, json, options, addedAtMs, readAtMs } = job
    checkOptions(this.#queue, options)
    const codec = this.#codecOf(job)
    const { name: topic } = codec.topicOf(options.priority)
    const { delayMs, headers = [], ...fields } = codec.recordOf(job, options)
    const deliverAtMs = delayMs === undefined ? fields.deliverAtMs : addedAtMs + delayMs
    const dueAtMs = Math.ceil(Math.max(addedAtMs, deliverAtMs ?? 0))
    const record = {
      ...fields,
      value: json,
      deliverAtMs,
      headers: withJobIdHeader(headers as readonly RecordHeader[], id), // the codec writes a list
      // A time to live includes the wait in the outbox.
      ...(dueAtMs <= readAtMs && { timestampMs: dueAtMs }),
    }
    return async (transaction) => {
      const { partition, offset, scheduleId } = await transaction.send(topic, record)
      const alias: JobRecord<string, string> = {
        partition,
        value: scheduleId ?? String(offset),
        deduplicationId: aliasNameOf(id),
        [jobScope]: 'alias',
      }
      await transaction.send(topic, alias)
    }
  }

  #codecOf({ key, version }: EncodedJob): JobCodec<EncodedJob> {
    const name = `${JSON.stringify(version)} ${key === undefined}`
    const known = this.#codecs.get(name)
    if (known !== undefined) return known
    const orderBy =
      key === undefined ? undefined : (job: EncodedJob): string | number => job.key ?? NaN
    const codec = new JobCodec(this.#queue, { orderBy, version })
    this.#codecs.set(name, codec)
    return codec
  }
}

function checkOptions({ name, definition }: DeclaredQueue, options: OutboxJobOptions): void {
  checkIsObject(options, "add(sql, value, { priority: 'high' })")
  checkNames('add', options, jobOptionNames, hints)
  if (definition.orderBy === true && (options.uniqueId ?? options.deduplicationId) !== undefined)
    rejectOption(
      `queue ${name} has orderBy, which a transaction cannot combine with uniqueId or deduplicationId: add the job without that ID, and let a unique constraint of your table reject the duplicate`,
    )
}
