/**
 * Enforces `leader.replication.throttled.rate` and `follower.replication.throttled.rate` on this broker (KIP-73). The
 * leader delays records for both quotas, and the follower states in each fetch request when it can accept throttled
 * records again.
 */
import { type RateLimiter } from '../../../base/rate-limiter.ts'
import { type NodeId } from '../../../base/id.ts'
import {
  dynamicSetting,
  type ConfigLayers,
  type NodeConfigContext,
} from '../../../core/config/effective-config.ts'
import { type ThrottleSide } from '../../../core/config/settings/throttle-settings.ts'
import { type ReplicaPosition } from '../../../core/api/replica-fetch.ts'
import {
  replicationBudget,
  isThrottled,
  mayDelay,
} from '../../../core/replica/replication-quota.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type Clock } from '../../ports/clock.ts'

interface ReplicationQuotaManagerDeps {
  readonly clock: Clock
  readonly localId: NodeId
  readonly nodeConfig: NodeConfigContext
  /** Called for each request, because the rates are dynamic. */
  readonly layers: () => ConfigLayers
}

export class ReplicationQuotaManager {
  readonly #deps: ReplicationQuotaManagerDeps
  readonly #budgets = { leader: replicationBudget(), follower: replicationBudget() }
  /** The configuration from which the current rates were read. */
  #configs: ConfigLayers['configs'] | undefined

  constructor(deps: ReplicationQuotaManagerDeps) {
    this.#deps = deps
  }

  /** How long this broker, as a follower, must wait before it accepts more throttled records. */
  fetchAfterMs(): number {
    const budget = this.#budget('follower')
    return budget.isLimited() ? budget.waitMs(this.#deps.clock.nowMs()) : 0
  }

  /** Whether this broker limits the records that it sends to followers. */
  limitsLeader(): boolean {
    return this.#budget('leader').isLimited()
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
    const budget = this.#budget('leader')
    const nowMs = this.#deps.clock.nowMs()
    const sendMs = budget.waitMs(nowMs)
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

  /**
   * Charges bytes that were sent (`leader`) or received (`follower`) to the quota, if the replica is throttled. The rate
   * is the one that was read for the fetch.
   */
  count(
    side: ThrottleSide,
    hosted: HostedPartition,
    transfer: { readonly followerId: NodeId; readonly bytes: number },
  ): void {
    const budget = this.#budgets[side]
    if (!budget.isLimited() || !this.#appliesTo(side, hosted, transfer.followerId)) return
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

  #budget(side: ThrottleSide): RateLimiter {
    const { layers, nodeConfig } = this.#deps
    const now = layers()
    if (now.configs !== this.#configs) {
      this.#configs = now.configs
      for (const each of ['leader', 'follower'] as const) {
        const rate = dynamicSetting(now, nodeConfig, `${each}.replication.throttled.rate` as const)
        this.#budgets[each].setRate(rate < 0 ? undefined : rate)
      }
    }
    return this.#budgets[side]
  }
}
