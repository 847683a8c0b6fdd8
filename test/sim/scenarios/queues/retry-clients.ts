/** The producers and workers of the `retries` scenario. A job's key names its size and what its handler does. */
import { textOf } from '../../../../src/base/bytes.ts'
import { type Random } from '../../../../src/base/random.ts'
import { PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { RetryAfterError } from '../../../../src/client/handler/retry-policy.ts'
import { type QueueHandler } from '../../../../src/features/queues/client/worker/queue-options.ts'
import { type Queue } from '../../../../src/features/queues/client/worker/queue.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type RetryChecker } from '../checker/retry-checker.ts'
import { type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { handlerError } from './queue-member.ts'

export const queueNames = { topic: 'jobs', group: 'workers', deadLetter: 'dead' } as const
/** The `max.message.bytes` of the queue's topic. Its dead-letter topic also has space for the added headers. */
export const messageBytesMax = 4000

export interface RetryContext {
  readonly cluster: SimCluster
  readonly checker: RetryChecker
  readonly random: Random
  readonly count: (name: string) => void
}

/** How a worker backs off: for an hour by `retry.backoff`, for an hour by `RetryAfterError`, or briefly. */
export type BackoffKind = 'option' | 'handler' | 'short'

const hourMs = 3_600_000
const sizes = ['small', 'compressible', 'incompressible'] as const
const fates = ['succeeds', 'fails-once', 'fails-once', 'always-fails'] as const

export function newClient(cluster: SimCluster): PortableClient {
  const bootstrap = cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
  return new PortableClient(cluster.clientPorts(), { bootstrap, requestTimeoutMs: 3000 })
}

/** Sends a few jobs. The large ones fit the topic only when compressed, or only without further headers. */
export async function sendJobs(context: RetryContext, round: number): Promise<void> {
  // An outage can fail every send, and the workers would then wait for a job forever.
  let prefix = String(round)
  while (!(await trySendJobs(context, prefix))) prefix += '+'
}

/** Returns whether any job was acknowledged. */
async function trySendJobs(context: RetryContext, prefix: string): Promise<boolean> {
  const { cluster, checker, random, count } = context
  const client = newClient(cluster)
  const sends = Array.from({ length: 4 + random.below(6) }, async (_, index) => {
    const size = sizes[random.below(sizes.length)] ?? 'small'
    const key = `${prefix}.${index} ${size} ${fates[random.below(fates.length)] ?? ''}`
    const length = { small: 16, compressible: 20_000, incompressible: messageBytesMax - 130 }[size]
    const randomLength = size === 'compressible' ? 16 : length
    const value = Uint8Array.from({ length }, (_byte, at) =>
      at < randomLength ? random.below(256) : 0,
    )
    checker.sending(key, value)
    const producer = client.producer({ compression: size === 'compressible' ? 'gzip' : 'none' })
    try {
      await producer.send(queueNames.topic, { key, value })
      checker.acknowledged(key)
      count(`${size} jobs`)
      return true
    } catch (cause) {
      if (!(cause instanceof SluiceError)) throw cause
      return false
    }
  })
  const results = await Promise.all(sends)
  await client.close()
  return results.includes(true)
}

/** A worker that restarts its run after an error, until `stop`. */
export class RetryWorker {
  readonly #context: RetryContext
  readonly #backoff: BackoffKind
  readonly #client: PortableClient
  readonly queue: Queue<Uint8Array, Uint8Array | undefined>
  /** Rejects if the simulation has a bug. */
  readonly running: Promise<void>
  attemptCount = 0

  constructor(context: RetryContext, backoff: BackoffKind) {
    const { topic, group } = queueNames
    this.#context = context
    this.#backoff = backoff
    this.#client = newClient(context.cluster)
    this.queue = this.#client.queue(topic, { group, lockMs: 2000 })
    this.running = this.#keepWorking()
  }

  async stop(): Promise<void> {
    await Promise.all([this.queue.close(), this.running])
    await this.#client.close()
  }

  async #keepWorking(): Promise<void> {
    const delayMs = this.#backoff === 'option' ? hourMs : 50
    const retry = { attempts: 2, backoff: { initialMs: delayMs, maxMs: delayMs } }
    const options = { retry, concurrency: 4, deadLetter: queueNames.deadLetter }
    while (!this.queue.isClosed) {
      try {
        await this.queue.run(this.#handle, options)
      } catch (cause) {
        if (!(cause instanceof SluiceError)) throw cause
        await sleep(this.#context.cluster.clock, 50)
      }
    }
  }

  readonly #handle: QueueHandler<Uint8Array, Uint8Array | undefined> = (record, { attempt }) => {
    const { checker } = this.#context
    const key = textOf(record.key ?? new Uint8Array())
    this.attemptCount += 1
    checker.received(key, record.value)
    const isFailure = key.endsWith('always-fails') || (key.endsWith('fails-once') && attempt === 1)
    if (!isFailure) checker.completed(key)
    else if (this.#backoff === 'handler' && attempt === 1) throw new RetryAfterError(hourMs)
    else throw handlerError('failed')
  }
}
