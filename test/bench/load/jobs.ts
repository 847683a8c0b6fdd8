/**
 * The child process of the `bullmq` suite: senders and workers of one job queue, Sluice's or BullMQ's, with an empty
 * handler. It takes a `JobSpec` as JSON in its first argument and prints a `JobResult`.
 */
import { createRequire } from 'node:module'
import { setTimeout as pause } from 'node:timers/promises'
import { Client, type JobQueueOptions } from '../../../src/app/sdk/index.ts'
import { Histogram } from './histogram.ts'
import { Window } from './window.ts'

/** `busy` is `rate per key` behind a million jobs of one key. */
export type JobMode =
  | 'unordered'
  | 'ordered'
  | 'batches'
  | 'concurrency per key'
  | 'rate per key'
  | 'busy'

export interface JobSpec {
  readonly server:
    | { readonly type: 'sluice'; readonly bootstrap: string; readonly mode: JobMode }
    | { readonly type: 'bullmq'; readonly port: number; readonly directory: string }
  readonly serverPids: readonly number[]
  readonly name: string
  /**
   * `flow` sends as fast as the workers keep up, `paced` at a fixed rate, and `backlog` before any worker starts. `fan-in`
   * is like `flow`, but each send adds a parent with its children, whose results the parent reads.
   */
  readonly work: 'flow' | 'paced' | 'backlog' | 'fan-in'
  readonly warmUpSeconds: number
  readonly seconds: number
  readonly backlogCount: number
}

export interface JobResult {
  readonly jobsPerSecond: number
  /** Of the server and this process together. */
  readonly cpuMicros: number
  readonly p50Ms: number
  readonly p99Ms: number
}

interface Job {
  readonly key: string
  readonly dueAtMs: number
  readonly text: string
}

/** A queue under test. Both are used with their defaults, except that BullMQ deletes finished jobs. */
interface JobQueue {
  readonly send: (job: Job) => Promise<unknown>
  readonly startWorker: (handle: (job: Job) => void) => void
}

/** The part of BullMQ's API that is used here. */
interface BullMq {
  readonly Queue: new (
    name: string,
    options: object,
  ) => { readonly add: (name: string, job: Job, options: object) => Promise<unknown> }
  readonly Worker: new (
    name: string,
    handle: (job: BullMqJob) => Promise<unknown>,
    options: object,
  ) => { readonly on: (event: 'error', listener: (cause: unknown) => void) => void }
  readonly FlowProducer: new (options: object) => {
    readonly add: (flow: object) => Promise<unknown>
  }
}

interface BullMqJob {
  readonly data: Job
  readonly getChildrenValues: () => Promise<Record<string, number>>
}

const [workerCount, concurrency, senderCount, keyCount] = [2, 100, 200, 10_000]
/** In `flow`, the senders wait while this many jobs have not started. */
const waitingCountMax = 5000
const childCount = 10
const pacedJobsPerSecond = 500
const text = 'x'.repeat(64)
const busy = { key: 'busy', jobCount: 1_000_000 }
const keyOf = ({ key }: Job): string => key
/** Only the busy key reaches these limits. */
const perKey = { keyBy: keyOf, keyRateLimit: { max: 100, intervalMs: 1000 } }
const modes: Readonly<Record<JobMode, JobQueueOptions<Job>>> = {
  unordered: {},
  ordered: { orderBy: keyOf },
  batches: {},
  'concurrency per key': { keyBy: keyOf, keyConcurrency: 5 },
  'rate per key': perKey,
  busy: perKey,
}

function fail(cause: unknown): never {
  process.stderr.write(`${String(cause)}\n`)
  process.exit(1)
}

async function openQueue({ server, name }: JobSpec): Promise<JobQueue> {
  if (server.type === 'bullmq') {
    const { Queue, Worker } = createRequire(`${server.directory}/`)('bullmq') as BullMq
    const connection = { host: '127.0.0.1', port: server.port }
    const queue = new Queue(name, { connection })
    return {
      send: async (job) => queue.add('job', job, { removeOnComplete: true }),
      startWorker: (handle) => {
        const run = async ({ data }: { readonly data: Job }): Promise<void> => {
          handle(data)
          return Promise.resolve()
        }
        new Worker(name, run, { connection, concurrency }).on('error', fail)
      },
    }
  }
  const { bootstrap, mode } = server
  const options = { version: 1, ...modes[mode] }
  const open = async () => new Client({ bootstrap }).jobs<Job>(name, options)
  const queue = await open()
  const backlog = Array.from({ length: 10_000 }, () => ({ key: busy.key, dueAtMs: 0, text }))
  for (let count = 0; mode === 'busy' && count < busy.jobCount; count += backlog.length)
    await queue.addMany(backlog)
  return {
    send: async (job) => queue.add(job),
    startWorker: (handle) => {
      const run = async ({ value }: { readonly value: Job }): Promise<void> => {
        if (value.key !== busy.key) handle(value)
        return Promise.resolve()
      }
      const runBatch = async (jobs: readonly { readonly value: Job }[]): Promise<void> => {
        for (const { value } of jobs) handle(value)
        return Promise.resolve()
      }
      open()
        .then(async (own) =>
          mode === 'batches'
            ? own.workBatch(runBatch, { size: concurrency, waitMs: 10 }).done
            : own.work(run, { concurrency }).done,
        )
        .catch(fail)
    },
  }
}

/** Each worker has a handler for the children and one for the parents, which are in two queues. */
async function openFlows({ server, name }: JobSpec): Promise<JobQueue> {
  const check = (results: readonly number[]): void => {
    if (results.length !== childCount) fail(`a parent has received ${results.length} results`)
  }
  const [parentName, childName] = [`${name}-parents`, `${name}-children`]
  if (server.type === 'bullmq') {
    const { FlowProducer, Worker } = createRequire(`${server.directory}/`)('bullmq') as BullMq
    const connection = { host: '127.0.0.1', port: server.port }
    const producer = new FlowProducer({ connection })
    const jobOf = (queueName: string, data: Job) => ({
      name: 'job',
      queueName,
      data,
      opts: { removeOnComplete: true },
    })
    return {
      send: async (job) =>
        producer.add({
          ...jobOf(parentName, job),
          children: Array.from({ length: childCount }, () => jobOf(childName, job)),
        }),
      startWorker: (handle) => {
        const runChild = async ({ data }: BullMqJob): Promise<number> => {
          handle(data)
          return Promise.resolve(1)
        }
        const runParent = async (job: BullMqJob): Promise<void> => {
          check(Object.values(await job.getChildrenValues()))
          handle(job.data)
        }
        new Worker(childName, runChild, { connection, concurrency }).on('error', fail)
        new Worker(parentName, runParent, { connection, concurrency }).on('error', fail)
      },
    }
  }
  const open = async () => {
    const client = new Client({ bootstrap: server.bootstrap })
    const children = await client.jobs<Job, number>(childName, { results: true })
    return { children, parents: await client.jobs<Job>(parentName, { version: 1 }) }
  }
  const sender = await open()
  const work = async (handle: (job: Job) => void): Promise<unknown> => {
    const { parents, children } = await open()
    const childWorker = children.work(
      async ({ value }) => {
        handle(value)
        return Promise.resolve(1)
      },
      { concurrency },
    )
    const parentWorker = parents.work(
      async (job) => {
        check(await Array.fromAsync(job.children.results(children)))
        handle(job.value)
      },
      { concurrency },
    )
    return Promise.all([childWorker.done, parentWorker.done])
  }
  return {
    send: async (job) =>
      sender.parents.add(job, {
        children: Array.from({ length: childCount }, () => sender.children.job(job)),
      }),
    startWorker: (handle) => {
      work(handle).catch(fail)
    },
  }
}

class Load {
  readonly #queue: JobQueue
  readonly #spec: JobSpec
  readonly #latencies = new Histogram()
  #sentCount = 0
  #startedCount = 0
  #catchingUp: Promise<void> | undefined

  constructor(queue: JobQueue, spec: JobSpec) {
    this.#queue = queue
    this.#spec = spec
  }

  async run(): Promise<JobResult> {
    const { work, warmUpSeconds, seconds, backlogCount } = this.#spec
    while (work === 'backlog' && this.#sentCount < backlogCount)
      await Promise.all(Array.from({ length: 10_000 }, async () => this.#send()))
    for (let index = 0; index < workerCount; index++)
      this.#queue.startWorker(({ dueAtMs }) => {
        this.#startedCount += 1
        this.#latencies.record(performance.now() - dueAtMs)
      })
    if (work === 'backlog') {
      await this.#untilStarted(this.#sentCount / 3)
      return this.#measure(async () => this.#untilStarted(this.#sentCount))
    }
    await this.#send()
    await this.#untilStarted(1)
    if (work === 'paced') this.#pace().catch(fail)
    else for (let index = 0; index < senderCount; index++) this.#flow().catch(fail)
    // A BullMQ worker fetches one job for each unit of concurrency, in turn, before it starts the first.
    await this.#untilStarted(2 * workerCount * concurrency)
    await pause(warmUpSeconds * 1000)
    return this.#measure(async () => pause(seconds * 1000))
  }

  async #measure(wait: () => Promise<void>): Promise<JobResult> {
    const [window, countBefore] = [new Window(this.#spec.serverPids), this.#startedCount]
    this.#latencies.clear()
    await wait()
    const count = this.#startedCount - countBefore
    if (count === 0) fail(`no job started while measuring; ${this.#sentCount} were sent`)
    const { recordsPerSecond, clientCpuSeconds, brokerCpuSeconds } = window.end(count)
    const { p50Ms, p99Ms } = this.#latencies.percentiles()
    const cpuMicros = ((clientCpuSeconds + brokerCpuSeconds) * 1e6) / count
    return { jobsPerSecond: recordsPerSecond, cpuMicros, p50Ms, p99Ms }
  }

  /** The keys are random, so that jobs of one key do meet. */
  async #send(dueAtMs = performance.now()): Promise<void> {
    this.#sentCount += this.#spec.work === 'fan-in' ? childCount + 1 : 1
    await this.#queue.send({ key: `key-${Math.floor(Math.random() * keyCount)}`, dueAtMs, text })
  }

  /** All senders share one wait, so that a slow worker costs no polling. */
  async #flow(): Promise<never> {
    for (;;) {
      if (this.#sentCount - this.#startedCount >= waitingCountMax)
        this.#catchingUp ??= this.#untilStarted(this.#sentCount - waitingCountMax / 2).then(() => {
          this.#catchingUp = undefined
        })
      await (this.#catchingUp ?? this.#send())
    }
  }

  /** A job's latency counts from when it was due, even if this process sends it late. */
  async #pace(): Promise<never> {
    for (let dueAtMs = performance.now(); ; dueAtMs += 1000 / pacedJobsPerSecond) {
      while (performance.now() < dueAtMs) await pause(1)
      this.#send(dueAtMs).catch(fail)
    }
  }

  async #untilStarted(count: number): Promise<void> {
    while (this.#startedCount < count) await pause(5)
  }
}

const spec = JSON.parse(process.argv[2] ?? '') as JobSpec
const result = await new Load(
  await (spec.work === 'fan-in' ? openFlows(spec) : openQueue(spec)),
  spec,
).run()
process.stdout.write(`${JSON.stringify(result)}\n`, () => process.exit()) // The workers would keep the process alive.
