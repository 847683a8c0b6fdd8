/** A cluster for the tests of flows, with queues whose names are unique within a file. */
import { afterAll, beforeAll } from 'vitest'
import {
  type Client,
  type JobQueue,
  type JobQueueOptions,
} from '../../../../../src/app/sdk/index.ts'
import { type JobState } from '../../../../../src/features/queues/client/admin/jobs/job-types.ts'
import { type TestCluster } from '../../../../../src/testkit/index.ts'
import { startCluster, warningsTo } from '../../../client/start-cluster.ts'

export const flowSettings = {
  'scheduled.topic.num.partitions': 2,
  'share.coordinator.state.topic.num.partitions': 1,
}

export interface FlowFixture {
  cluster: TestCluster
  client: Client
  readonly warnings: string[]
  /** By default a queue stores results, and a job is dead after its first failure. */
  readonly open: <T = string, R = string>(options?: JobQueueOptions<T>) => Promise<JobQueue<T, R>>
  readonly until: (queue: Pick<JobQueue, 'get'>, id: string, state: JobState) => Promise<void>
}

/** Starts a cluster before the tests of a file, and closes it after them. */
export function useFlowCluster(
  brokerCount = 1,
  settings: Record<string, number> = {},
): FlowFixture {
  let queueCount = 0
  const on = {
    warnings: [],
    open: async (options = {}) =>
      on.client.jobs(`q${queueCount++}`, {
        results: true,
        retry: { when: () => false },
        ...options,
      }),
    until: async (queue, id, state) =>
      on.cluster.waitUntil(async () => (await queue.get(id))?.state === state),
  } satisfies Partial<FlowFixture> as unknown as FlowFixture
  beforeAll(async () => {
    on.cluster = await startCluster(brokerCount, { settings: { ...flowSettings, ...settings } })
    on.client = on.cluster.client({
      logger: warningsTo((...parts) => on.warnings.push(JSON.stringify(parts))),
    })
  })
  afterAll(async () => {
    await on.client.close()
    await on.cluster.close()
  })
  return on
}

/** The states of a flow's jobs, indented by their depth. */
export async function statesOf(
  queue: Pick<JobQueue, 'flow'>,
  id: string,
): Promise<readonly string[]> {
  return ((await queue.flow(id)) ?? []).map(({ depth, state }) => ' '.repeat(depth) + state)
}
