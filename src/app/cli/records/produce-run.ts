/** Sends the records of one `sluice produce` run: as they are read, or atomically after all input is validated. */
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { type Acks } from '../../../protocol/core/api/produce.ts'
import { type CompressionName } from '../../../protocol/core/record/compression.ts'
import { SluiceError } from '../../../client/errors.ts'
import { type Delivery } from '../../../client/producer/deliveries.ts'
import { type ProducerRecord } from '../../../client/records.ts'
import { type TopicHandle } from '../../../client/topic-handle.ts'
import { type RecordToSend } from '../../operations/json-record.ts'
import { type Client } from '../../sdk/client.ts'
import { type Shell } from '../shell.ts'
import { type AckedLog } from './acked-log.ts'
import { type ProduceReport } from './produce-report.ts'
import {
  importTransactionOf,
  inTransaction,
  type RecordWriter,
  transactionMsMax,
} from './produce-transaction.ts'
import { type InputBatch, type RecordInput } from './record-input.ts'
import { RecordSpool } from './record-spool.ts'
import { requireTopic, type TopicRules } from './topic-rules.ts'
import { stat } from 'node:fs/promises'
import { formatBytes } from '../../doctor/format-units.ts'
import { readsStdin } from './record-lines.ts'

/** How the records are sent. */
export interface Sending {
  readonly acks: Acks
  readonly compression: CompressionName
  readonly perSecond: number | undefined
  /** All input is validated first, and then sent in one transaction. */
  readonly isAtomic: boolean
  /** Progress is printed even without a terminal. */
  readonly isLogged: boolean
  readonly transactionalId: string | undefined
  readonly transactionTimeoutMs: number | undefined
}

/** The state of one `sluice produce` run. */
export interface ProduceRun {
  readonly shell: Shell
  readonly client: Client
  readonly files: readonly string[]
  readonly sending: Sending
  readonly topic: TopicHandle<Uint8Array | undefined, Uint8Array | undefined>
  readonly report: ProduceReport
  readonly input: RecordInput
  /** The delivery time of scheduled records. Empty for immediate delivery. */
  readonly due: DeliveryTime
  readonly ackedLog: AckedLog | undefined
  /** Fetches the topic's configuration on first use and caches it. */
  readonly rules: () => Promise<TopicRules>
  /** Aborted to stop sending. */
  readonly stop: AbortSignal
}

export type DeliveryTime = Pick<
  ProducerRecord<unknown, unknown>,
  | 'delayMs'
  | 'deliverAtMs'
  | 'deduplicationId'
  | 'deduplicationWindowMs'
  | 'ifPending'
  | 'debounceMsMax'
>

/** How a run ended. */
export interface Outcome {
  /** The error that ended it early, if any. */
  readonly failure?: Error | undefined
  /** A sentence that tells what is left of an atomic run that failed. */
  readonly consequence?: string
  readonly isCommitted?: boolean
}

/** How long records in flight may still be acknowledged after an abort. */
const closeTimeoutMs = 5000

/** Maximum number and size of unacknowledged records. */
const inFlightCountMax = 20_000
const inFlightBytesMax = 64 * 1024 * 1024
/** A transaction keeps a promise for each record, until it is settled after this many. */
const unsettledCountMax = 50_000

/**
 * Validates all input before the first record is sent, because Kafka's clients read the records of an aborted
 * transaction by default. A slow input then does not hold a transaction open either.
 */
export async function sendAtomically(
  run: ProduceRun,
  records: AsyncIterable<InputBatch>,
): Promise<Outcome> {
  const { report, stop, sending, topic } = run
  const consequence = 'Nothing was imported.'
  await using spool = new RecordSpool()
  try {
    await requireTopic(run.client, topic.name, 'produce')
    const rules = await run.rules()
    using _progress = await showProgress({ ...run, isLogged: true, isValidating: true })
    for await (const batch of records) {
      spoolValid(run, rules, batch, spool)
      if (spool.isBlockFull) await spool.spill()
    }
  } catch (cause) {
    return { failure: errorOf(cause), consequence }
  }
  if (report.sentCount > 0 || stop.aborted) return { consequence }
  const content = spool.end()
  if (content.recordCount === 0) return {}
  const defaults = importTransactionOf(topic.name, content, sending.perSecond)
  const { transactionalId = defaults.id, transactionTimeoutMs = defaults.timeoutMs } = sending
  return await sendWith(
    { ...run, sending: { ...sending, transactionalId, transactionTimeoutMs } },
    spool,
  )
}

/** After the first invalid record, the rest is only validated. */
function spoolValid(
  run: ProduceRun,
  rules: TopicRules,
  batch: InputBatch,
  spool: RecordSpool,
): void {
  for (const { number, record } of batch) {
    const checked =
      record instanceof SluiceError ? record : (violationOf(run, rules, record) ?? record)
    if (checked instanceof SluiceError) failRecord(run, number, checked)
    else if (run.report.sentCount === 0) spool.add(number, checked)
  }
}

/** Creates the producer, sends all records and waits for their acknowledgements. */
export async function sendWith(
  run: ProduceRun,
  records: AsyncIterable<InputBatch>,
): Promise<Outcome> {
  const { client, shell, report, stop } = run
  const {
    acks,
    compression,
    isLogged,
    transactionalId,
    transactionTimeoutMs = transactionMsMax,
  } = run.sending
  const producer = client.producer({
    acks,
    compression,
    ...(shell.options.timeoutMs !== undefined && { deliveryTimeoutMs: shell.options.timeoutMs }),
    ...(transactionalId !== undefined && { transactionalId, transactionTimeoutMs }),
  })
  const sendTo = async (writer: RecordWriter): Promise<Error | undefined> => {
    using _progress = await showProgress({ ...run, isLogged })
    const isBulk =
      run.ackedLog === undefined && run.sending.perSecond === undefined && !isScheduled(run)
    const sent =
      isBulk && records instanceof RecordSpool
        ? sendBlocks(run, writer, records)
        : sendAll(run, writer, records)
    const failure = await sent.then(() => undefined, errorOf)
    await waitForInFlight(run, 0)
    return failure
  }
  const outcome =
    transactionalId === undefined
      ? { failure: await sendTo(producer) }
      : await inTransaction(client, producer, async (transaction) => {
          const failure = await sendTo(transaction)
          const first = report.failure() ?? failure
          if (first !== undefined) throw first
          stop.throwIfAborted()
        })
  // Records that are still in flight after the timeout fail.
  await producer.close({ timeoutMs: closeTimeoutMs }).catch(() => undefined)
  return outcome
}

/** Sends without a promise for each record, and so without its offset or its own latency. */
async function sendBlocks(
  run: ProduceRun,
  writer: RecordWriter,
  spool: RecordSpool,
): Promise<void> {
  const { report, topic, stop: signal } = run
  for await (const block of spool) {
    const sentAtMs = performance.now()
    let count = 0
    const records = function* (): Generator<RecordToSend> {
      for (const { record } of block) {
        count += 1
        yield record
      }
    }
    await writer.sendMany(topic, records(), { signal })
    await writer.settled?.({ signal })
    report.sentAndAcknowledged(count, performance.now() - sentAtMs)
  }
}

async function sendAll(
  run: ProduceRun,
  writer: RecordWriter,
  records: AsyncIterable<InputBatch>,
): Promise<void> {
  const { report, stop } = run
  const { perSecond } = run.sending
  const startedAtMs = performance.now()
  let [count, unawaitedBytes] = [0, 0]
  let isCompacted = run.sending.isAtomic ? false : undefined
  for await (const batch of records)
    for (const { number, record } of batch) {
      if (stop.aborted) return
      if (record instanceof SluiceError) failRecord(run, number, record)
      else if (record.key === undefined && (isCompacted ??= (await run.rules()).isCompacted))
        failRecord(run, number, missingKeyError(run))
      else {
        send(run, writer, number, record)
        unawaitedBytes += bytesOf(record)
      }
      count += 1
      if (report.inFlightCount >= inFlightCountMax) await waitForInFlight(run, inFlightCountMax / 2)
      if (unawaitedBytes >= inFlightBytesMax) {
        await waitForInFlight(run, 0)
        unawaitedBytes = 0
      }
      if (count % unsettledCountMax === 0) await writer.settled?.({ signal: stop })
      if (report.hasFatalError) return
      if (perSecond === undefined) continue
      const aheadMs = (count / perSecond) * 1000 - (performance.now() - startedAtMs)
      if (aheadMs > 5) await pause(aheadMs, undefined, { signal: stop }).catch(() => undefined)
    }
}

/** Reports the outcome of one record, without a promise or a result. */
class CountedDelivery implements Delivery {
  readonly #report: ProduceReport
  readonly #line: number
  readonly #sent = currentTurn()

  constructor(report: ProduceReport, line: number) {
    this.#report = report
    this.#line = line
  }

  acknowledged(): void {
    this.#report.acknowledged(currentTurn().atMs - this.#sent.atMs)
  }

  resolve(): void {
    this.acknowledged()
  }

  reject(error: SluiceError): void {
    this.#report.failed(error, { line: this.#line, latencyMs: performance.now() - this.#sent.atMs })
  }
}

let turn: { readonly atMs: number } | undefined

/** Reads the clock once for all the records that are sent or acknowledged in one synchronous stretch. */
function currentTurn(): { readonly atMs: number } {
  if (turn !== undefined) return turn
  queueMicrotask(() => (turn = undefined))
  return (turn = { atMs: performance.now() })
}

function bytesOf({ key, value }: RecordToSend): number {
  return (key?.length ?? 0) + (value?.length ?? 0)
}

/** Why the topic is certain to reject a record. */
function violationOf(
  run: ProduceRun,
  rules: TopicRules,
  record: RecordToSend,
): SluiceError | undefined {
  if (record.key === undefined && rules.isCompacted) return missingKeyError(run)
  if (run.sending.compression !== 'none' || bytesOf(record) <= rules.batchBytesMax) return undefined
  const message = `the record has ${bytesOf(record)} bytes, but ${run.topic.name} accepts ${rules.batchBytesMax}: raise its max.message.bytes, or add --compression`
  return new SluiceError('MESSAGE_TOO_LARGE', message)
}

export function errorOf(cause: unknown): Error {
  return cause instanceof Error ? cause : new Error(String(cause))
}

/** Resolves when at most `countMax` records are in flight, or when sending is stopped. */
async function waitForInFlight({ report, stop }: ProduceRun, countMax: number): Promise<void> {
  if (stop.aborted) return
  const over = new AbortController()
  const stopped = once(stop, 'abort', { signal: over.signal }).catch(() => undefined)
  await Promise.race([report.waitForInFlight(countMax), stopped])
  over.abort()
}

/** Counts an invalid record as failed. */
function failRecord({ report }: ProduceRun, number: number, problem: SluiceError): void {
  report.sent()
  report.failed(problem, { line: number, latencyMs: 0 })
}

/** This is checked here because a broker would reject the whole batch, including its valid records. */
function missingKeyError({ topic }: ProduceRun): SluiceError {
  const message = `the line has no key, but ${topic.name} is compacted: add a key with --key-separator or --key-field`
  return new SluiceError('INVALID_RECORD', message)
}

function send(run: ProduceRun, writer: RecordWriter, number: number, record: RecordToSend): void {
  run.report.sent()
  if (writer.sendTo !== undefined && run.ackedLog === undefined && !isScheduled(run)) {
    writer.sendTo(run.topic, record, new CountedDelivery(run.report, number))
    return
  }
  const sentAtMs = performance.now()
  writer.send(run.topic, isScheduled(run) ? { ...record, ...run.due } : record).then(
    (metadata) => {
      run.report.acknowledged(performance.now() - sentAtMs, metadata.isDuplicate)
      run.ackedLog?.write(
        `${metadata.partition} ${metadata.scheduleId ?? metadata.offset} ${number}`,
      )
    },
    (cause: unknown) => {
      run.report.failed(cause, { line: number, latencyMs: performance.now() - sentAtMs })
    },
  )
}

function isScheduled({ due }: Pick<ProduceRun, 'due'>): boolean {
  return (
    due.delayMs !== undefined || due.deliverAtMs !== undefined || due.deduplicationId !== undefined
  )
}

// Shows how far `sluice produce` has come: continuously on a terminal, and otherwise as an occasional line for an import.

interface Progress {
  readonly shell: Shell
  readonly report: ProduceReport
  readonly input: RecordInput
  readonly files: readonly string[]
  readonly isLogged: boolean
  /** The input is being validated, and nothing is sent yet. */
  readonly isValidating?: boolean
}

const [terminalIntervalMs, logIntervalMs] = [250, 5000]

/** Runs until the result is disposed. */
async function showProgress({
  shell,
  report,
  input,
  files,
  isLogged,
  isValidating = false,
}: Progress): Promise<Disposable> {
  const sizes = await Promise.all(
    files.map(async (file) =>
      stat(file).then(
        (one) => (one.isFile() ? one.size : NaN),
        () => NaN,
      ),
    ),
  )
  const totalBytes = sizes.reduce((sum, size) => sum + size, 0)
  // The line would overwrite what the user types.
  const isTyped = readsStdin(files) && process.stdin.isTTY
  const timer = setInterval(
    () => {
      if (isTyped || input.readBytes === 0) return
      const { acknowledged, failed, recordsPerSecond } = report.json()
      const read =
        totalBytes > 0
          ? `${Math.floor((100 * input.readBytes) / totalBytes)}% of ${formatBytes(totalBytes)}`
          : formatBytes(input.readBytes)
      const text = isValidating
        ? `${read} read. Nothing is sent until the input ends, unless you add --no-atomic.`
        : `${read} read, ${acknowledged} acknowledged, ${failed} failed, ${recordsPerSecond} records/s`
      if (process.stderr.isTTY) shell.progress(text)
      else if (isLogged && !shell.options.json) shell.note(text)
    },
    process.stderr.isTTY ? terminalIntervalMs : logIntervalMs,
  )
  return {
    [Symbol.dispose]: () => {
      clearInterval(timer)
      shell.endProgress()
    },
  }
}
