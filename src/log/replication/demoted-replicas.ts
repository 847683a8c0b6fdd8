/**
 * Finds out how far the replicas of demoted brokers are. They replicate outside the ISR, so the metadata does not show
 * whether they are caught up, and only each partition's leader knows. A leader that does not respond proves nothing.
 */
import { type NodeId, offset, type Offset, partitionKey } from '../../base/id.ts'
import { isStandby, type ReplicationProgress } from '../../protocol/core/api/demotion.ts'
import { isDemoted } from '../../cluster/controller/core/replication/eligibility.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type BrokerDeps } from '../broker/broker-deps.ts'

/** For a leader's response, and again for a follower to reach the offsets in it. */
const timeoutMs = 2000
const pollMs = 50

export class DemotedReplicas {
  readonly #deps: BrokerDeps
  /** The broker epoch in which `isCaughtUpStandby` has succeeded. */
  #caughtUpEpoch: number | undefined
  #isChecking = false

  constructor(deps: BrokerDeps) {
    this.#deps = deps
  }

  /**
   * The offset below which every replica has the records of a partition: Infinity if all are in the ISR, and 0 if one is
   * outside it without being demoted.
   */
  async replicatedOffset(hosted: HostedPartition): Promise<number> {
    const registration = hosted.state.registration()
    if (registration === undefined) return 0
    const image = this.#deps.metadata.current()
    const missing = registration.replicas.filter((id) => !registration.isr.includes(id))
    if (missing.length === 0) return Infinity
    if (!missing.every((id) => isDemoted(image, id))) return 0
    const progress = (await this.#progressOf([hosted])).get(partitionKey(hosted))
    // A replica that was added or rebuilt meanwhile starts from the beginning.
    const isSame = hosted.state.registration()?.partitionEpoch === registration.partitionEpoch
    return isSame ? (progress?.replicatedOffset ?? 0) : 0
  }

  /** This broker's replicas that may lack a record or a deletion that was committed before this call. */
  async lagging(signal: AbortSignal): Promise<readonly HostedPartition[]> {
    const { partitions, identity, metadata, ports } = this.#deps
    let lagging = [...partitions.all()].filter(
      ({ state }) => state.registration()?.isr.includes(identity.nodeId) !== true,
    )
    if (!isDemoted(metadata.current(), identity.nodeId)) return lagging
    const targets = await this.#progressOf(lagging)
    const isBehind = (hosted: HostedPartition): boolean => {
      const target = targets.get(partitionKey(hosted))
      return (
        target === undefined ||
        hosted.state.highWatermark() < target.committedOffset ||
        hosted.log.startOffset() < target.logStartOffset
      )
    }
    for (const endAtMs = ports.clock.nowMs() + timeoutMs; ;) {
      lagging = lagging.filter(isBehind)
      if (lagging.length === 0 || signal.aborted || ports.clock.nowMs() >= endAtMs) return lagging
      await sleep(ports.clock, pollMs, signal)
    }
  }

  /**
   * Whether this broker is a standby that has caught up since it registered. Until then, a call starts a check whose
   * result a later call returns.
   */
  isCaughtUpStandby(): boolean {
    const { metadata, identity, background } = this.#deps
    const broker = metadata.current().brokers.get(identity.nodeId)
    if (broker === undefined || !isStandby(broker)) return false
    if (this.#caughtUpEpoch === broker.epoch) return true
    if (this.#isChecking || background.isClosing) return false
    this.#isChecking = true
    background.spawn('check-standby', async (signal) => {
      const awaited = (await this.lagging(signal)).filter(({ state }) => {
        const { leader, addingReplicas = [] } = state.registration() ?? {}
        return leader !== undefined && !addingReplicas.includes(identity.nodeId)
      })
      if (awaited.length === 0) this.#caughtUpEpoch = broker.epoch
      this.#isChecking = false
    })
    return false
  }

  /** By `partitionKey`. */
  async #progressOf(
    all: readonly HostedPartition[],
  ): Promise<ReadonlyMap<string, ReplicationProgress>> {
    const { peerConnections, identity, background } = this.#deps
    const byLeader = Map.groupBy(
      all,
      ({ state }): NodeId | undefined => state.registration()?.leader,
    )
    const responses = Array.from(byLeader, async ([leader, hosted]) => {
      if (leader === undefined) return []
      const partitions = hosted.map(({ topicId, partition }) => ({ topicId, partition }))
      const request = { brokerId: identity.nodeId, paddingBytes: 0, partitions }
      const options = { timeoutMs, signal: background.signal }
      const outcome = await peerConnections.request(
        leader,
        { api: 'probe-broker', request },
        options,
      )
      return outcome?.ok === true ? (outcome.value.progress ?? []) : []
    })
    return new Map((await Promise.all(responses)).flat().map((one) => [partitionKey(one), one]))
  }
}

/** The leader's side. Undefined unless this broker leads the partition. */
export function replicationProgressOf(
  hosted: HostedPartition | undefined,
): ReplicationProgress | undefined {
  const leader = hosted?.state.leader()
  if (hosted === undefined || leader === undefined) return undefined
  const { replicas, leader: localId } = leader.registration()
  const durable = replicas
    .filter((id) => id !== localId)
    .map((id): Offset => leader.follower(id)?.durableOffset ?? offset(0))
  return {
    topicId: hosted.topicId,
    partition: hosted.partition,
    logStartOffset: hosted.log.startOffset(),
    // A new leader's high watermark may still be below what its predecessor has committed.
    committedOffset: offset(Math.max(leader.highWatermark(), leader.epochStartOffset)),
    replicatedOffset: offset(Math.min(leader.highWatermark(), ...durable)),
  }
}
