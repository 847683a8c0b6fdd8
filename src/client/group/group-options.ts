/** The public options and events of a group consumer. */
import { type ConsumerOptions, type TopicPartition } from '../consumer/consumer.ts'

/** A rebalance or progress event of a group consumer. */
export type GroupEvent = {
  /** The affected partitions. */
  readonly partitions: readonly TopicPartition[]
  /** The likely cause, as a human-readable sentence. */
  readonly cause: string
} & {
  /**
   * `assigned`: the partitions were assigned to this member. `revoked`: they were revoked, and processed offsets were
   * committed. `lost`: other members may already own them and will reprocess uncommitted records. `stuck`: they have
   * pending records but made no progress for `stuckAfterMs`; emitted once per stall. `stuck` without partitions means
   * that this member cannot join because another member has its `instanceId`.
   */
  readonly type: 'assigned' | 'revoked' | 'lost' | 'stuck'
}

/** Options of a consumer that belongs to a consumer group. */
export interface GroupConsumerOptions extends ConsumerOptions {
  /** The group ID. Members share the partitions and resume from the group's committed offsets. */
  readonly group: string
  /**
   * Enables static membership (KIP-345): a process that rejoins with this ID within the session timeout keeps its
   * partitions without a rebalance. Default: none.
   */
  readonly instanceId?: string
  /** `uniform` balances partitions evenly; `range` co-locates equal partition numbers. Default: chosen by the group. */
  readonly assignor?: 'uniform' | 'range'
  /** Interval between commits of processed offsets, in ms. Default 1000. */
  readonly commitIntervalMs?: number
  /**
   * Time that handlers have to finish after a revocation or a stop request before their signal aborts, in ms. Default
   * 30 000.
   */
  readonly rebalanceTimeoutMs?: number
  /** Time without progress before `onEvent` receives a `stuck` event, in ms. Default 60 000. */
  readonly stuckAfterMs?: number
  /** Called for each `GroupEvent`. */
  readonly onEvent?: (event: GroupEvent) => void
}
