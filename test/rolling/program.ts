/**
 * A client program that runs in a separate process with the SDK of any version. It catches no errors and never retries.
 * It exits if the SDK throws, or if a record is missing or duplicated.
 */
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import type * as Sdk from '../../src/app/sdk/index.ts'
import type * as Streams from '../../src/features/streams/sdk/index.ts'
import { type Job, type ProgramCommand, type ProgramStart, type Progress } from './load.ts'
import { streamsEntryOf } from './releases.ts'

const start = JSON.parse(process.argv[2] ?? '') as ProgramStart
const { name, root, life } = start
const entry = (path: string): string => pathToFileURL(join(root, path)).href
const { Client, serde } = (await import(entry('src/app/sdk/index.ts'))) as typeof Sdk
// Loaded before any request: when all programs load it at once, it blocks each for longer than a request's timeout.
const { StreamsApp, StreamsBuilder, topic } = (await import(
  entry(streamsEntryOf(root))
)) as typeof Streams

/** Every program processes the records of all, so a fixed rate per writer would make the load quadratic. */
const sendPauseMs = 100 * (start.writerCount ?? 1)
const scheduleMs = 1000
const reportMs = 200
const keyCount = 6
const texts = { key: serde.string, value: serde.string }
const client = new Client({ ...start.client, clientId: name })
const numbers = client.topic(start.topic, texts)
const progress: Progress = {
  write: 0,
  read: 0,
  commit: 0,
  stream: 0,
  queue: 0,
  schedule: 0,
  isWriting: false,
}
const stopWriting = new AbortController()
const closers: (() => Promise<void>)[] = []

const jobs: Readonly<Record<Job, () => Promise<void>>> = {
  write,
  read,
  commit,
  stream,
  queue,
  schedule,
}

process.on('message', (order: ProgramCommand) => {
  execute(order).catch((cause: unknown) => {
    console.error(cause)
    process.exit(1)
  })
})
process.on('disconnect', () => process.exit(1))
setInterval(() => process.send?.(progress), reportMs)

async function execute(order: ProgramCommand): Promise<void> {
  if (order === 'stop-writing') stopWriting.abort()
  else if (order === 'close') {
    for (const close of closers) await close()
    await client.close()
    process.exit(0)
  } else await jobs[order]()
}

/** Writes the values `N 1`, `N 2` and so on to each key, where N is the program's incarnation. */
async function write(): Promise<void> {
  const producer = client.producer()
  progress.isWriting = true
  for (let number = 1; !stopWriting.signal.aborted; number += 1) {
    const keys = Array.from({ length: keyCount }, (_, index) => `${name}-${index}`)
    const value = `${life} ${number}`
    await Promise.all(keys.map(async (key) => producer.send(numbers, { key, value })))
    progress.write += keyCount
    await pause(sendPauseMs)
  }
  progress.isWriting = false
}

async function read(): Promise<void> {
  const checkNext = sequenceChecker('read')
  for await (const record of client.consumer({ from: 'beginning' }).subscribe(numbers)) {
    checkNext(record)
    progress.read += 1
  }
}

/**
 * Consumes in a group and commits. A later incarnation resumes from these offsets, and must not see the same records
 * again.
 */
async function commit(): Promise<void> {
  const checkNext = sequenceChecker('commit')
  const consumer = client.consumer({ group: `${name}-group`, from: 'beginning' })
  for await (const batch of consumer.batches(numbers)) {
    const records = [...batch]
    records.forEach(checkNext)
    if (!(await batch.commit())) throw new Error('commit: the member lost its partitions')
    progress.commit += records.length
  }
}

/** Counts the records of each key, and checks the counts as they grow. */
async function stream(): Promise<void> {
  const counts = `${name}-counts`
  await client.admin.createTopic(counts, { partitions: 1, ifNotExists: true })
  const builder = new StreamsBuilder()
  builder
    .stream(topic(start.topic, texts))
    .groupByKey()
    .count({ store: 'counts' })
    .toStream()
    .mapValues((count) => `all ${count}`, { value: serde.string })
    .to(topic(counts, texts))
  const app = new StreamsApp(client, builder.build(), {
    applicationId: `${name}-app`,
    ...(start.hasDefaultGuarantee === undefined && { guarantee: 'exactly-once' }),
    commitIntervalMs: 500,
    stateDir: join(start.dir, name),
  })
  closers.push(async () => app.close())
  await app.start()
  const check = async (): Promise<void> => {
    const checkNext = sequenceChecker('stream')
    const consumer = client.consumer({ from: 'beginning', isolation: 'committed' })
    for await (const record of consumer.subscribe(client.topic(counts, texts))) {
      checkNext(record)
      progress.stream += 1
    }
  }
  await Promise.all([app.finished, check()])
}

/**
 * Processes each record as a job, and fails the first attempt of every tenth. Delivery is at least once, so it counts
 * distinct jobs. A later incarnation must not get the jobs that this one has completed.
 */
async function queue(): Promise<void> {
  const completed = new Set<string>()
  const worker = client.queue(numbers, { group: `${name}-workers` })
  closers.push(async () => worker.close())
  await worker.run(
    ({ key, value }, { attempt }) => {
      if (attempt === 1 && value.endsWith('0')) throw new Error('the first attempt fails')
      progress.queue = completed.add(`${String(key)} ${value}`).size
    },
    { concurrency: 16, retry: { attempts: 100, backoff: { initialMs: 1000, maxMs: 1000 } } },
  )
}

/** Creates a schedule, and checks that each occurrence arrives once and in order. */
async function schedule(): Promise<void> {
  const ticks = client.topic(`${name}-ticks`, texts)
  await client.admin.createTopic(ticks.name, { partitions: 1, ifNotExists: true })
  await client.admin.schedules.upsert(ticks, 'tick', {
    everyMs: scheduleMs,
    catchUpMs: 3_600_000,
    value: name,
  })
  let lastMs: number | undefined
  for await (const { headers } of client.consumer({ from: 'beginning' }).subscribe(ticks)) {
    const time = headers.find((header) => header.name === 'sluice-schedule-time')
    const atMs = Number(Buffer.from(time?.value ?? []).toString())
    if (lastMs !== undefined && atMs !== lastMs + scheduleMs)
      throw new Error(`schedule: the occurrence of ${atMs} follows that of ${lastMs}`)
    lastMs = atMs
    progress.schedule += 1
  }
}

/** Returns a function that throws unless the numbers of each key and incarnation arrive as 1, 2, 3 and so on. */
function sequenceChecker(
  job: Job,
): (record: { readonly key?: unknown; readonly value: string }) => void {
  const lasts = new Map<string, number>()
  return ({ key, value }) => {
    const [of = '', number = ''] = value.split(' ')
    const sequence = `${String(key)} of incarnation ${of}`
    const last = lasts.get(sequence) ?? 0
    if (Number(number) !== last + 1)
      throw new Error(`${job}: ${sequence} has ${number} after ${last}`)
    lasts.set(sequence, last + 1)
  }
}
