/** Implements `client.queue` and `client.jobs` on the portable client. */
import { producerDefaults, queueDefaults } from '../../../config/client-defaults.ts'
import { type ClusterClient, withDefaults } from '../../../client/client.ts'
import { deadlineOf } from '../../../client/cluster/deadline.ts'
import { Producer } from '../../../client/producer/producer.ts'
import { type CallOptions } from '../../../client/records.ts'
import { handleOf, type TopicHandle } from '../../../client/topic-handle.ts'
import { flowClientOf } from './flows/flow-client.ts'
import { type FlowJob } from './flows/flow-job.ts'
import { addFlow as addFlowTo } from './flows/group-writer.ts'
import { JobQueue } from './jobs/job-queue.ts'
import { type JobQueueOptions } from './jobs/job-queue-types.ts'
import { QueueDeclarer } from './jobs/queue-declarer.ts'
import { checkQueueName, definitionOf } from './jobs/queue-definition.ts'
import { Queue } from './worker/queue.ts'
import { checkQueue, type QueueOptions } from './worker/queue-options.ts'

/** The producer that all job queues of a client share. */
const jobProducers = new WeakMap<ClusterClient, Producer>()

/** Opens a topic as a queue, processed by any number of workers in a share group. */
export function openQueue<K, V>(
  client: ClusterClient,
  jobs: TopicHandle<K, V> | string,
  options: QueueOptions,
): Queue<K, V> {
  const cluster = client.connection()
  checkQueue(options)
  const full = { ...withDefaults<QueueOptions>(queueDefaults, options), topic: handleOf(jobs) }
  // The queue closes this producer itself, because handlers that finish while the client closes may still need it.
  const newProducer = (): Producer => new Producer(cluster, producerDefaults)
  return client.track(new Queue(cluster, full, newProducer, client.runs))
}

/** Opens a job queue, and creates or checks its topics and limits. */
export async function openJobs<T, R>(
  client: ClusterClient,
  name: string,
  options: JobQueueOptions<T> = {},
): Promise<JobQueue<T, R>> {
  const [cluster, admin] = [client.connection(), client.admin]
  checkQueueName(name)
  const definition = definitionOf(options)
  const { partitions, schema, adopt: adopts = false } = options
  const declarer = (call: CallOptions): QueueDeclarer => {
    const deadline = deadlineOf(cluster.ports.clock, call, client.requestTimeoutMs)
    return new QueueDeclarer(cluster, admin, { name, definition, partitions, adopts, deadline })
  }
  const creates = adopts || (definition ?? partitions ?? schema) !== undefined
  const declared = await (creates ? declarer(options).declare() : declarer(options).open())
  // A job must not wait for a batch to fill. The jobs of one turn of the event loop still share one.
  const producer = (): Producer =>
    jobProducers.getOrInsertComputed(client, () => client.producer({ lingerMs: 0 }))
  const queue = <V>(topic: TopicHandle<string, V>, given: QueueOptions): Queue<string, V> =>
    openQueue(client, topic, given)
  const addFlow = async (to: string, root: FlowJob, call: CallOptions): Promise<string> =>
    addFlowTo(flowClientOf(cluster), { queue: to, root }, () =>
      deadlineOf(cluster.ports.clock, call, producerDefaults.deliveryTimeoutMs),
    )
  const deps = { admin, declarer, producer, addFlow, queue, ports: cluster.ports }
  const jobs = new JobQueue<T, R>(deps, { name, declared }, options)
  if (declared?.isOutdated !== true) await jobs.declareSchedules(options)
  return jobs
}
