/** Tests the end of a `streams` seed: when the workload may stop the application. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { HistoryChecker } from '../../../sim/scenarios/checker/history-checker.ts'
import { shapeWithoutDeletion } from '../../../../src/testkit/sim/cluster-shape.ts'
import { ClusterMonitor } from '../../../sim/scenarios/cluster/cluster-monitor.ts'
import { type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { lefts } from '../../../sim/scenarios/streams/planned-topology.ts'
import {
  type StreamsPlan,
  StreamsWorkload,
} from '../../../sim/scenarios/streams/streams-workload.ts'
import { wrapRequests } from '../../../sim/scenarios/network/wrap-requests.ts'
import { onCluster } from '../../../integration/client/cluster-fixture.ts'

const plan: StreamsPlan = {
  operators: {
    window: 'tumbling',
    emit: 'changes',
    sizeMs: 1000,
    graceMs: 0,
    results: ['windows'],
  },
  isExactlyOnce: true,
  hasDisk: false,
  standbyReplicas: 0,
  commitIntervalMs: 200,
  partitionCount: 1,
  processCount: 1,
  lifetimeMsMax: 1000,
  sendPauseMs: 10,
  hasTinyCache: false,
}

// Regression test for streams seeds 5257178315 and 5257178316. With delayed fetches, no task reports lag and the
// results match the input read so far. Stopping the application at that point would leave the last records out of the
// results.
test('the application is stopped only after it has read all of its input, however late that arrives', async () => {
  await onCluster(1, async (fixture) => {
    const { cluster } = fixture
    await using client = fixture.newClient()
    const { admin } = client
    const { id } = await admin.createTopic(lefts.name, { partitions: 1 })
    holdFetches(cluster, { topicId: present(id, 'an id'), untilMs: fixture.nowMs() + 10_000 })
    const workload = newWorkload(cluster)
    for (const { name } of workload.topics)
      if (name !== lefts.name) await admin.createTopic(name, { partitions: 1 })

    workload.start()
    await fixture.sleep(100)
    workload.finish()
    await fixture.until(() => workload.pendingWork() === undefined)

    const [end] = await admin.listOffsets(lefts.name, { type: 'latest' })
    expect(end?.offset).toBeGreaterThan(0)
    const { partitions } = await admin.groups.describe('app')
    expect(partitions).toMatchObject([{ topic: lefts.name, committed: end?.offset }])
    expect(await workload.close()).toEqual([])
  })
})

/** Clients that are created from now on get no fetch response for this topic before `untilMs`. */
function holdFetches(
  cluster: SimCluster,
  { topicId, untilMs }: { readonly topicId: string; readonly untilMs: number },
): void {
  const clientMachine = cluster.clientMachine.bind(cluster)
  cluster.clientMachine = (existing) => {
    const { machine, ports } = clientMachine(existing)
    const transport = wrapRequests(ports.transport, (channel) => async (api, request, options) => {
      const outcome = await channel.request(api, request, options)
      if (api === 'fetch' && JSON.stringify(request).includes(topicId))
        await sleep(ports.clock, Math.max(0, untilMs - ports.clock.nowMs()), options.signal)
      return outcome
    })
    return { machine, ports: { ...ports, transport } }
  }
}

/** The workload only uses the cluster from its context. */
function newWorkload(cluster: SimCluster): StreamsWorkload {
  const context = {
    cluster,
    shape: shapeWithoutDeletion(cluster.scheduler.random.fork('shape')),
    monitor: new ClusterMonitor(() => undefined),
    history: new HistoryChecker({ keepsTombstones: true }),
    isStopping: () => false,
    count: () => undefined,
  }
  return new StreamsWorkload(context, plan)
}
