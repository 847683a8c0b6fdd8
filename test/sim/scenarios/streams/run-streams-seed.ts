/**
 * Runs one seed of the `streams` scenario. An application aggregates and joins streams under the faults of the cluster
 * scenario, while its own processes are killed, paused and restarted. At the end, its results must equal those of a
 * batch computation over the same input.
 */
import { type Random } from '../../../../src/base/random.ts'
import {
  shapeWithoutDeletion,
  type ClusterShape,
} from '../../../../src/testkit/sim/cluster-shape.ts'
import { clusterScenario } from '../cluster/run-cluster-seed.ts'
import { plannedOperators } from './planned-topology.ts'
import { type StreamsPlan, StreamsWorkload } from './streams-workload.ts'

interface StreamsShape extends ClusterShape {
  readonly streams: StreamsPlan
}

export const runStreamsSeed = clusterScenario({
  name: 'streams',
  shapeOf: streamsShape,
  scenarioWorkload: (context, shape) => new StreamsWorkload(context, shape.streams),
  checksNodes: false,
})

/** Sessions are short, so that they expire during a run. */
function streamsShape(random: Random): StreamsShape {
  const shape = shapeWithoutDeletion(random)
  const stream = random.fork('streams')
  const sessionTimeoutMs = 500 + stream.below(2000)
  return {
    ...shape,
    settings: {
      ...shape.settings,
      'offsets.topic.num.partitions': '1',
      'transaction.state.log.num.partitions': '1',
      'group.consumer.session.timeout.ms': String(sessionTimeoutMs),
      'group.consumer.heartbeat.interval.ms': String(50 + stream.below(sessionTimeoutMs / 3)),
    },
    partitionCounts: [],
    producerCount: 0,
    streams: {
      operators: plannedOperators(stream.fork('operators')),
      isExactlyOnce: stream.chance(0.7),
      hasDisk: stream.chance(0.4),
      standbyReplicas: stream.below(2),
      commitIntervalMs: 30 + stream.below(400),
      partitionCount: 1 + stream.below(2),
      processCount: 1 + stream.below(3),
      lifetimeMsMax: 1000 + stream.below(4000),
      sendPauseMs: 10 + stream.below(60),
      hasTinyCache: stream.chance(0.3),
    },
  }
}
