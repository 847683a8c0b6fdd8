/** A cluster with one queue, its level `high` and its dead-letter topic, for tests that combine options. */
import { type Client } from '../../../../../src/app/sdk/client.ts'
import { type TestClusterOptions, type TestCluster } from '../../../../../src/testkit/index.ts'
import { withPriority } from '../../../../../src/features/queues/client/worker/priorities.ts'
import {
  type QueueHandler,
  type QueueOptions,
  type QueueRunOptions,
} from '../../../../../src/features/queues/client/worker/queue-options.ts'
import { sleep } from '../../../../../src/runtime/sleep.ts'
import { startCluster, warningsTo } from '../../../client/start-cluster.ts'
import { group, jobs } from './jobs.ts'

export const high = withPriority(jobs, 'high')

/** The options that deduplicate a job for an hour. */
export function once(deduplicationId: string): {
  deduplicationId: string
  deduplicationWindowMs: number
} {
  return { deduplicationId, deduplicationWindowMs: 3_600_000 }
}

export interface QueueFixture extends AsyncDisposable {
  readonly cluster: TestCluster
  readonly client: Client
  readonly admin: Client['admin']
  readonly queues: Client['admin']['queues']
  readonly producer: ReturnType<Client['producer']>
  readonly warnings: readonly string[]
  /** The values of all attempts, in the order of their starts. */
  readonly seen: readonly string[]
  readonly sleep: (ms: number) => Promise<void>
  readonly stateOf: (job: { id: string }) => Promise<string | undefined>
  readonly untilSeen: (count: number) => Promise<void>
  /** Starts a worker, and returns the function that stops it. */
  readonly work: (
    handler?: QueueHandler<string, string>,
    options?: QueueRunOptions<string, string>,
    more?: Partial<QueueOptions>,
  ) => () => Promise<unknown>
}

export async function startQueue({
  brokers = 1,
  partitions = 1,
  ...given
}: TestClusterOptions & { partitions?: number } = {}): Promise<QueueFixture> {
  const settings = {
    'share.coordinator.state.topic.num.partitions': 1,
    'transaction.state.log.num.partitions': 1,
    ...given.settings,
  }
  const cluster = await startCluster(brokers, { ...given, settings })
  const warnings: string[] = []
  const newClient = () =>
    cluster.client({ logger: warningsTo(({ reason }) => warnings.push(String(reason))) })
  const client = newClient()
  const { admin } = client
  await admin.createTopic(jobs, { partitions })
  for (const topic of [high, 'jobs.dead']) await admin.createTopic(topic, { partitions: 1 })
  const seen: string[] = []
  return {
    cluster,
    client,
    admin,
    warnings,
    seen,
    queues: admin.queues,
    producer: client.producer(),
    sleep: async (ms: number) => sleep(client.connection().ports.clock, ms),
    stateOf: async ({ id }: { id: string }) => (await admin.queues.getJob(jobs, id, group))?.state,
    untilSeen: async (count: number) =>
      cluster.waitUntil(() => seen.length >= count, { timeoutMs: 120_000 }),
    work: (handler = () => undefined, options = {}, more = {}) => {
      const queue = newClient().queue(jobs, { ...group, stopTimeoutMs: 10, ...more })
      const running = queue.run((record, context) => {
        seen.push(record.value)
        return handler(record, context)
      }, options)
      return async () => Promise.all([queue.close(), running])
    },
    [Symbol.asyncDispose]: async () => cluster.close(),
  }
}
