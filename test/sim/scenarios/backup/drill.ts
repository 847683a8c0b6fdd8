/**
 * The applications of the backup drill, which runs in the simulator and against real nodes. They leave enough evidence
 * in their topics for `drill-rules.ts` to check any restored state without knowing when it was taken.
 *
 *   transfers   each transaction writes its ID to `debits` and `credits`, and then a receipt to `notes`
 *   totals      an exactly-once Streams application counts `debits` by account, through a repartition topic
 *   audit       a consumer group writes a note for each of `credits`
 *   work        a queue on `jobs`: `start N` schedules `follow N`, which writes a note
 *   rows        a compacted topic whose record at each offset is known
 */
import { textOf } from '../../../../src/base/bytes.ts'
import { type Random } from '../../../../src/base/random.ts'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic } from '../../../../src/client/topic-handle.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { accountOf, type DrillRecord, isAborted, rowAt } from './drill-rules.ts'

export type DrillClient = Pick<
  PortableClient,
  'admin' | 'connection' | 'producer' | 'consumer' | 'queue' | 'close'
>

export interface DrillDeps {
  readonly newClient: () => DrillClient
  readonly clock: Clock
  readonly random: Random
  /** The longest pause between two writes of one writer. */
  readonly pauseMsMax: number
}

const strings = { key: serde.string, value: serde.string }
const debits = topic('debits', strings)
const credits = topic('credits', strings)
const notes = topic('notes', strings)
const jobs = topic('jobs', strings)
const totals = topic('totals', strings)

export const drillTopics = [
  ...[debits, credits, jobs].map(({ name }) => ({ name, partitionCount: 2 })),
  ...['notes', 'totals', 'rows'].map((name) => ({ name, partitionCount: 1 })),
]

/** Compaction and the removal of tombstones happen as early as possible. */
export const rowsConfig = {
  'cleanup.policy': 'compact',
  'segment.ms': '100',
  'min.cleanable.dirty.ratio': '0.01',
  'delete.retention.ms': '100',
}

const writerCount = 2
const restartPauseMs = 100

export class Drill {
  /** The IDs of the transfers whose commit was acknowledged, in order. */
  readonly committed: string[] = []
  readonly #deps: DrillDeps
  readonly #clients: DrillClient[] = []
  readonly #running: Promise<void>[] = []
  readonly #stop = new AbortController()

  constructor(deps: DrillDeps) {
    this.#deps = deps
  }

  startWriters(): void {
    for (let writer = 0; writer < writerCount; writer++) {
      let count = 0
      this.#supervise(async (client) => {
        await using producer = client.producer({
          transactionalId: `transfers-${writer}`,
          transactionTimeoutMs: 5000,
        })
        await using plain = client.producer({ lingerMs: 0 })
        while (await this.#pause()) {
          const id = String(writerCount * count++ + writer)
          await this.#transfer(producer, id)
          if (!isAborted(id)) await plain.send(notes, { key: id, value: `receipt ${id}` })
        }
      })
    }
    let jobCount = 0
    this.#supervise(async (client) => {
      await using producer = client.producer({ lingerMs: 0 })
      while (await this.#pause())
        await producer.send(jobs, { key: String(jobCount), value: `start ${jobCount++}` })
    })
    // After a send with an unknown outcome the next offset is unknown, so this writer is not restarted.
    this.#supervise(async (client) => this.#writeRows(client), { isRestarted: false })
  }

  startApplications(): void {
    const { signal } = this.#stop
    this.#supervise(async (client) => this.#countDebits(client))
    this.#supervise(async (client) => {
      await using producer = client.producer({ lingerMs: 0 })
      await using consumer = client.consumer({
        group: 'audit',
        from: 'earliest',
        commitIntervalMs: 50,
      })
      await consumer.run(
        credits,
        async ({ value }) => {
          await producer.send(notes, { key: value, value: `audited ${value}` })
        },
        { signal },
      )
    })
    this.#supervise(async (client) => {
      await using producer = client.producer({ lingerMs: 0 })
      await client.queue(jobs, { group: 'work', lockMs: 3000 }).run(
        async ({ value }) => {
          const [kind, key = ''] = value.split(' ')
          const delayMs = 1 + this.#deps.random.below(500)
          if (kind === 'start') await producer.send(jobs, { key, value: `follow ${key}`, delayMs })
          else await producer.send(notes, { key, value: `done ${key}` })
        },
        {
          signal,
          concurrency: 4,
          retry: { attempts: 1000, backoff: { initialMs: 50, maxMs: 200 } },
        },
      )
    })
  }

  /** Lets the applications finish their work. This needs the cluster. */
  async stop(): Promise<void> {
    this.#stop.abort()
    await Promise.all(this.#running)
    await this.#closeClients()
  }

  /** Ends the applications of a lost cluster, without waiting for their pending writes to time out. */
  abandon(): void {
    this.#stop.abort()
    this.#closeClients().catch(() => undefined)
  }

  async #closeClients(): Promise<void> {
    await Promise.all(
      this.#clients.map(async (one) => one.close({ timeoutMs: 100 }).catch(ignoreSdkError)),
    )
  }

  async #transfer(producer: ReturnType<DrillClient['producer']>, id: string): Promise<void> {
    const aborted = new Error('aborted by the drill')
    try {
      await producer.transaction(async (transaction) => {
        await transaction.send(debits, { key: id, value: id })
        await transaction.send(credits, { key: `${id}.`, value: id })
        if (isAborted(id)) throw aborted
      })
      this.committed.push(id)
    } catch (cause) {
      if (cause !== aborted) throw cause
    }
  }

  async #writeRows(client: DrillClient): Promise<void> {
    await using producer = client.producer({ lingerMs: 0 })
    for (let at = 0; await this.#pause(); at++) await producer.send('rows', rowAt(at))
  }

  async #countDebits(client: DrillClient): Promise<void> {
    const builder = new StreamsBuilder()
    builder
      .stream(debits)
      .groupBy((id) => accountOf(id))
      .count({ store: 'counts' })
      .toStream()
      .mapValues(String)
      .to(totals)
    const options = {
      applicationId: 'totals',
      guarantee: 'exactly-once',
      commitIntervalMs: 100,
    } as const
    await using app = new StreamsApp(client, builder.build(), options)
    const stopped = sleep(this.#deps.clock, 3_600_000, this.#stop.signal)
    await Promise.race([app.start().then(async () => app.finished), stopped])
  }

  /** Resolves with false once the drill is stopping. */
  async #pause(): Promise<boolean> {
    const { clock, random, pauseMsMax } = this.#deps
    await sleep(clock, random.next() * pauseMsMax, this.#stop.signal)
    return !this.#stop.signal.aborted
  }

  /** Restarts `work` after a `SluiceError`, as a supervisor would. Any other error is reported by `stop`. */
  #supervise(work: (client: DrillClient) => Promise<void>, { isRestarted = true } = {}): void {
    const client = this.#deps.newClient()
    const { signal } = this.#stop
    const run = async (): Promise<void> => {
      do {
        await work(client).catch(ignoreSdkError)
        await sleep(this.#deps.clock, restartPauseMs, signal)
      } while (isRestarted && !signal.aborted)
    }
    const running = run()
    running.catch(() => undefined)
    this.#clients.push(client)
    this.#running.push(running)
  }
}

/** Reads the committed records of the drill's topics from a cluster. */
export async function readDrillTopics(
  client: DrillClient,
): Promise<ReadonlyMap<string, readonly DrillRecord[]>> {
  const topics = new Map<string, DrillRecord[]>()
  for (const { name } of drillTopics) {
    const records: DrillRecord[] = []
    await using consumer = client.consumer({ from: 'earliest', isolation: 'committed' })
    for await (const record of consumer.subscribe(name, { until: 'end' })) {
      const [key, value] = [record.key, record.value].map((bytes) => bytes && textOf(bytes))
      records.push({ partition: record.partition, offset: record.offset, key: key ?? '', value })
    }
    topics.set(name, records)
  }
  return topics
}

function ignoreSdkError(cause: unknown): void {
  const inner = cause instanceof Error ? [cause, cause.cause, Reflect.get(cause, 'error')] : []
  if (!inner.some((error) => error instanceof SluiceError)) throw cause
}
