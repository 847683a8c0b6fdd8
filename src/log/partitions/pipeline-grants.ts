/**
 * Holds the grants of pipelined markers on a partition leader. With a grant, a producer's next transaction begins without
 * a request to its coordinator. `log/coordinators/core/README.md` has the protocol.
 */
import { type Epoch } from '../../base/id.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { type TransactionIdentity } from '../../protocol/core/api/transactions.ts'
import { type Clock } from '../../ports/clock.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { type HostedPartition } from './hosted-partition.ts'

/** A coordinator's permission for a producer's next transaction to begin in one partition. */
export interface PipelineGrant extends TransactionIdentity {
  /** A later leader may report that no transaction has begun, so the grant ends with this epoch. */
  readonly leaderEpoch: Epoch
  isUsed: boolean
}

interface LastGrant {
  readonly grant: PipelineGrant
  isRevoked: boolean
  /** Notified by the producer's next marker. */
  nextMarker: Notifier | undefined
}

/** Evicting a grant only costs one request to the coordinator. */
const grantCountMax = 10_000
/** How long records wait for a marker that they have overtaken. The coordinator then verifies them. */
const markerWaitMs = 50

export class PipelineGrants {
  readonly #clock: Clock
  /** By partition and producer ID. */
  readonly #last = new RecentMap<string, LastGrant>(grantCountMax)

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Replaces the producer's earlier grant, because a marker was appended. */
  replace(hosted: HostedPartition, producerId: number, grant: PipelineGrant | undefined): void {
    const key = keyOf(hosted, producerId)
    this.#last.get(key)?.nextMarker?.notify()
    if (grant === undefined) this.#last.delete(key)
    else this.#last.set(key, { grant, isRevoked: false, nextMarker: undefined })
  }

  revoke(hosted: HostedPartition, producerId: number): void {
    const last = this.#last.get(keyOf(hosted, producerId))
    if (last !== undefined) last.isRevoked = true
  }

  /**
   * Waits for the marker of the producer's open transaction, if the producer's last marker had a grant. The coordinator
   * responds to the producer and sends the marker at the same time, so the next records often arrive first.
   */
  waitForMarker(hosted: HostedPartition, writer: TransactionIdentity): Promise<void> | undefined {
    const last = this.#last.get(keyOf(hosted, writer.producerId))
    if (last?.grant.producerEpoch !== writer.producerEpoch - 1) return undefined
    if (!hosted.producers.hasTransaction(writer.producerId, last.grant.producerEpoch))
      return undefined
    last.nextMarker ??= new Notifier()
    return last.nextMarker.wait({ timeout: { clock: this.#clock, ms: markerWaitMs } })
  }

  /** Returns true if a grant admits the writer's transaction. The marker's response then reports that. */
  use(hosted: HostedPartition, writer: TransactionIdentity): boolean {
    const last = this.#last.get(keyOf(hosted, writer.producerId))
    const grant = last?.isRevoked === false ? last.grant : undefined
    if (grant?.transactionalId !== writer.transactionalId) return false
    if (grant.producerEpoch !== writer.producerEpoch) return false
    if (grant.leaderEpoch !== hosted.state.registration()?.leaderEpoch) return false
    // If the log rejected the marker, the records would join the previous transaction.
    if (!hosted.producers.hasEnded(writer.producerId, writer.producerEpoch)) return false
    grant.isUsed = true
    return true
  }
}

function keyOf(hosted: HostedPartition, producerId: number): string {
  return `${hosted.key}/${producerId}`
}
