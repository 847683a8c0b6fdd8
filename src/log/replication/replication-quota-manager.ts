/**
 * Enforces `leader.replication.throttled.rate` and `follower.replication.throttled.rate` on this broker (KIP-73). The
 * leader delays records for both quotas, and the follower states in each fetch request when it can accept throttled
 * records again.
 */
import { type RateLimiter } from '../../base/rate-limiter.ts'
import { type NodeId } from '../../base/id.ts'
import {
  dynamicSetting,
  type ConfigLayers,
  type NodeConfigContext,
} from '../../config/effective-config.ts'
import { type ThrottleSide } from '../../config/settings/throttle-settings.ts'
import { type ReplicaPosition } from '../../protocol/core/api/replica-fetch.ts'
import { replicationBudget, isThrottled, mayDelay } from '../partitions/core/replication-quota.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type Clock } from '../../ports/clock.ts'
import { type MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'

interface ReplicationQuotaManagerDeps {
  readonly clock: Clock
  readonly localId: NodeId
  readonly nodeConfig: NodeConfigContext
  readonly metadata: Pick<MetadataPublisher, 'current' | 'published'>
  /** Aborted when the broker stops. */
  readonly closing: AbortSignal
}

export class ReplicationQuotaManager {
  readonly #deps: ReplicationQuotaManagerDeps
  readonly #budgets = { leader: replicationBudget(), follower: replicationBudget() }
  /** The budgets that have a rate. */
  readonly #limited: Record<ThrottleSide, RateLimiter | undefined> = {
    leader: undefined,
    follower: undefined,
  }
  /** The configuration from which the current rates were read. */
  #configs: ConfigLayers['configs'] | undefined

  constructor(deps: ReplicationQuotaManagerDeps) {
    this.#deps = deps
    this.#onImage()
  }

  /** The rates are dynamic, so they are read again whenever an image changes the configuration. */
  readonly #onImage = (): void => {
    const { metadata, closing } = this.#deps
    if (!closing.aborted) metadata.published.once(this.#onImage)
    const layers = metadata.current()
    if (layers.configs === this.#configs) return
    this.#configs = layers.configs
    for (const side of ['leader', 'follower'] as const) {
      const name = `${side}.replication.throttled.rate` as const
      const rate = dynamicSetting(layers, this.#deps.nodeConfig, name)
      const budget = this.#budgets[side]
      budget.setRate(rate < 0 ? undefined : rate)
      this.#limited[side] = budget.isLimited() ? budget : undefined
    }
  }

  /** How long this broker, as a follower, must wait before it accepts more throttled records. */
  fetchAfterMs(): number {
    return this.#limited.follower?.waitMs(this.#deps.clock.nowMs()) ?? 0
  }

  /** Whether this broker limits the records that it sends to followers. */
  limitsLeader(): boolean {
    return this.#limited.leader !== undefined
  }

  /**
   * How long the leader must delay this partition's records for a follower, or 0 if it is not throttled. The follower
   * accepts throttled records from `acceptsAtMs` on.
   */
  delayMs(
    hosted: HostedPartition,
    to: {
      readonly followerId: NodeId
      readonly position: ReplicaPosition
      readonly acceptsAtMs: number
    },
  ): number {
    const nowMs = this.#deps.clock.nowMs()
    const sendMs = this.#budgets.leader.waitMs(nowMs)
    const acceptMs = to.acceptsAtMs - nowMs
    if (sendMs <= 0 && acceptMs <= 0) return 0
    const { followerId, position } = to
    const leader = hosted.state.leader()
    if (leader === undefined || !mayDelay(leader, followerId, position.fetchOffset)) return 0
    return Math.max(
      this.#appliesTo('leader', hosted, followerId) ? sendMs : 0,
      this.#appliesTo('follower', hosted, followerId) ? acceptMs : 0,
    )
  }

  /** Charges bytes that were sent (`leader`) or received (`follower`) to the quota, if the replica is throttled. */
  count(
    side: ThrottleSide,
    hosted: HostedPartition,
    transfer: { readonly followerId: NodeId; readonly bytes: number },
  ): void {
    const budget = this.#limited[side]
    if (budget === undefined || !this.#appliesTo(side, hosted, transfer.followerId)) return
    budget.spend(transfer.bytes, this.#deps.clock.nowMs())
  }

  #appliesTo(side: ThrottleSide, hosted: HostedPartition, followerId: NodeId): boolean {
    const registration = hosted.state.registration()
    if (registration === undefined) return false
    return isThrottled({
      registration,
      followerId,
      partition: hosted.partition,
      brokerId: side === 'leader' ? this.#deps.localId : followerId,
      throttledReplicas: hosted.config()[`${side}.replication.throttled.replicas` as const],
    })
  }
}
