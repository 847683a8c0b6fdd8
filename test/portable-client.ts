/** The portable client with every feature, for tests that supply their own ports. */
import { type ClientOptions, ClusterClient } from '../src/client/client.ts'
import { type ClientPorts } from '../src/client/cluster/cluster-view.ts'
import { type TopicHandle } from '../src/client/topic-handle.ts'
import { type JobQueue } from '../src/features/queues/client/jobs/job-queue.ts'
import { type JobQueueOptions } from '../src/features/queues/client/jobs/job-queue-types.ts'
import { openJobs, openQueue } from '../src/features/queues/client/open-queue.ts'
import { type Queue } from '../src/features/queues/client/worker/queue.ts'
import { type QueueOptions } from '../src/features/queues/client/worker/queue-options.ts'
import { sdkFeatures } from '../src/features/sdk.ts'

// eslint-disable-next-line sluice/restricted-syntax -- tests also use the members that only a `ClusterClient` has
export class PortableClient extends ClusterClient {
  constructor(ports: ClientPorts, options: ClientOptions = {}) {
    super(ports, options, sdkFeatures)
  }

  queue<K = Uint8Array, V = Uint8Array | undefined>(
    jobs: TopicHandle<K, V> | string,
    options: QueueOptions,
  ): Queue<K, V> {
    return openQueue(this, jobs, options)
  }

  async jobs<T = unknown, R = unknown>(
    name: string,
    options?: JobQueueOptions<T>,
  ): Promise<JobQueue<T, R>> {
    return openJobs(this, name, options)
  }
}
