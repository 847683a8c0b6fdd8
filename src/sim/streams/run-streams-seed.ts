/**
 * Runs one seed of the `streams` scenario. An application aggregates and joins streams under the faults of the cluster
 * scenario, while its own processes are killed, paused and restarted. At the end, its results must equal those of a
 * batch computation over the same input.
 */
import { type Random } from '../../base/random.ts'
import { keepingShape, type ClusterShape } from '../cluster/cluster-shape.ts'
import { clusterScenario } from '../cluster/run-cluster-seed.ts'
import { plannedOperators } from './planned-topology.ts'
import { type StreamsPlan, StreamsWork } from './streams-work.ts'

interface StreamsShape extends ClusterShape {
  readonly streams: StreamsPlan
}

export const runStreamsSeed = clusterScenario({
  name: 'streams',
  shapeOf: streamsShape,
  guests: (context, shape) => new StreamsWork(context, shape.streams),
  checksNodes: false,
})

/** Sessions are short, so that they expire during a run. */
function streamsShape(random: Random): StreamsShape {
  const shape = keepingShape(random)
  const own = random.fork('streams')
  const sessionTimeoutMs = 500 + own.below(2000)
  return {
    ...shape,
    settings: {
      ...shape.settings,
      'offsets.topic.num.partitions': '1',
      'transaction.state.log.num.partitions': '1',
      'group.consumer.session.timeout.ms': String(sessionTimeoutMs),
      'group.consumer.heartbeat.interval.ms': String(50 + own.below(sessionTimeoutMs / 3)),
    },
    partitionCounts: [],
    producerCount: 0,
    streams: {
      operators: plannedOperators(own.fork('operators')),
      isExact: own.chance(0.7),
      hasDisk: own.chance(0.4),
      standbyReplicas: own.below(2),
      commitIntervalMs: 30 + own.below(400),
      partitionCount: 1 + own.below(2),
      processCount: 1 + own.below(3),
      stayMsMax: 1000 + own.below(4000),
      sendPauseMs: 10 + own.below(60),
      isCramped: own.chance(0.3),
    },
  }
}
