/** Connects `RetentionChecker` to a cluster seed: derives its limits from the seed's shape, and finds the planned deletions. */
import { skewMsMax } from '../../../../src/cluster/clock/core/clock-poll.ts'
import { type PlannedDeletion, type RetentionLimits } from '../checker/retention-checker.ts'
import { type SimLogLine } from '../../../../src/testkit/sim/runtime/sim-telemetry.ts'
import { type SimCluster, wallSkewMsMax } from '../../../../src/testkit/sim/sim-cluster.ts'
import { jumpMsMax } from './clock-jumps.ts'
import { type ClusterShape, topicConfigOf } from '../../../../src/testkit/sim/cluster-shape.ts'
import { largeValueBytesMax } from './workload.ts'

const defaultRetentionMs = 7 * 86_400_000
/** The headers of a batch and its record, and the value's unique prefix. */
const recordOverheadBytes = 200

/** The days by which a clock may be wrong excuse nothing. */
export function retentionLimitsOf(shape: ClusterShape): RetentionLimits {
  const config = topicConfigOf(shape)
  // All clocks may jump: back when a record is stamped, and forward when its leader starts.
  const jumpsMs = shape.clockPauseMs === undefined ? 0 : 2 * jumpMsMax
  // The cluster time reaches a node late, so its timestamps are slightly early.
  const isStampedLate = shape.hasWrongClock === true && 'message.timestamp.type' in config
  return {
    retentionMs: Number(config['retention.ms'] ?? defaultRetentionMs),
    retentionBytes: Number(config['retention.bytes'] ?? -1),
    clockErrorMs:
      (shape.wallSkewMsMax ?? wallSkewMsMax) + jumpsMs + (isStampedLate ? skewMsMax : 1),
    recordBytesMax: largeValueBytesMax + recordOverheadBytes,
  }
}

export function plannedDeletionOf(
  cluster: SimCluster,
  { event, node, fields }: SimLogLine,
): PlannedDeletion | undefined {
  if (event !== 'log-start-due') return undefined
  const { topic, partition, from, to } = fields
  const hosted =
    cluster.nodes
      .find(({ host }) => host === node)
      ?.node?.internals()
      .hosted() ?? []
  const replica = [...hosted].find(
    (each) => each.topicName === topic && each.partition === partition,
  )
  return {
    partition: `${String(topic)}-${String(partition)}`,
    from: Number(from),
    to: Number(to),
    end: replica?.log.endOffset() ?? Number(to),
  }
}
