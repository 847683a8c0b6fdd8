/**
 * Sends this broker's ISR changes to the controller, like Kafka's AlterPartitionManager. It batches proposals, keeps
 * one request in flight, and retries each proposal until the controller accepts or definitely rejects it, or the
 * metadata supersedes it.
 *
 * Invariant: as long as the controller may still accept a proposal, the leader's maximal ISR includes it
 * (`log/partitions/core/leader.ts`).
 */
import { partitionKey, type NodeId } from '../../base/id.ts'
import { type PartitionAlteration } from '../../protocol/core/api/alter-partition.ts'
import { type ErrorCode } from '../../protocol/core/api/error-code.ts'
import { type BrokerInfo } from '../partitions/core/isr-change.ts'
import { type Leader } from '../partitions/core/leader.ts'
import { TransportFault } from '../../ports/fault.ts'
import { type Clock } from '../../ports/clock.ts'
import { type Entropy } from '../../ports/entropy.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { RejectionMonitor } from '../../runtime/rejection-monitor.ts'
import { sleep } from '../../runtime/sleep.ts'
import { Backoff } from '../../runtime/backoff.ts'
import { type NodeConnection } from '../broker/node-connection.ts'
import { type Announcer } from '../partitions/announcer.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type RegistrationState } from '../broker/registration-state.ts'

export interface AlterPartitionManagerDeps {
  readonly clock: Clock
  readonly entropy: Entropy
  readonly telemetry: Telemetry
  readonly connection: NodeConnection
  readonly registrationState: RegistrationState
  readonly localId: NodeId
  readonly lagMsMax: number
  readonly brokers: (id: NodeId) => BrokerInfo | undefined
  /** Notified when dropping a rejected proposal may have advanced a high watermark. */
  readonly announcer: Announcer
}

/** Errors that guarantee that the controller did not and will not apply the change. */
const definiteRejections: ReadonlySet<ErrorCode> = new Set([
  'INELIGIBLE_REPLICA',
  'INVALID_REQUEST',
  'OPERATION_NOT_ATTEMPTED',
  'NOT_ENOUGH_REPLICAS',
])

const requestTimeoutMs = 2000
const countMaxPerRequest = 1000
/** A larger request is logged as one summary line, because a returning broker changes all of its ISRs at once. */
const loggedCountMax = 20

export class AlterPartitionManager {
  readonly #deps: AlterPartitionManagerDeps
  readonly #pending = new Map<string, HostedPartition>()
  /**
   * Partitions whose ISR is decided once `#pending` has capacity. A proposal cannot change while it waits, so deciding
   * earlier would add two followers that return together with two changes instead of one.
   */
  readonly #undecided = new Set<HostedPartition>()
  readonly #resigning = new Map<
    string,
    { readonly hosted: HostedPartition; readonly alteration: PartitionAlteration }
  >()
  readonly #added = new Notifier()
  readonly #rejections: RejectionMonitor

  constructor(deps: AlterPartitionManagerDeps) {
    this.#deps = deps
    this.#rejections = new RejectionMonitor(deps, 'alter-partition')
  }

  /** Proposes an ISR change if a follower may join or must leave. */
  maybeUpdateIsr(hosted: HostedPartition, nowMs = this.#deps.clock.nowMs()): void {
    const leader = hosted.state.leader()
    if (leader === undefined || leader.proposal() !== undefined) return
    const { isr, replicas } = leader.registration()
    const isUnderReplicated = isr.length < replicas.length
    if (isUnderReplicated && this.#pending.size >= countMaxPerRequest) {
      this.#undecided.add(hosted)
      return
    }
    const { brokers, lagMsMax } = this.#deps
    if (leader.decideIsr({ brokers, lagMsMax, nowMs }) === undefined) return
    this.#pending.set(hosted.key, hosted)
    this.#added.notify()
  }

  /**
   * Requests a new leader epoch, with another leader if possible. `hasAll` states that the log still has all committed
   * records.
   */
  resign(hosted: HostedPartition, leader: Leader, hasAll: boolean): void {
    const { leaderEpoch, partitionEpoch, isr } = leader.registration()
    const newIsr = isr.flatMap((brokerId) => {
      const epoch = leader.follower(brokerId)?.brokerEpoch ?? this.#deps.brokers(brokerId)?.epoch
      return epoch === undefined ? [] : [{ brokerId, brokerEpoch: epoch }]
    })
    const { topicId, partition } = hosted
    const state = { topicId, partition, leaderEpoch, partitionEpoch, newIsr }
    const alteration = { ...state, resigns: true, ...(hasAll && { hasAll }) }
    this.#resigning.set(hosted.key, { hosted, alteration })
    this.#added.notify()
  }

  /** Sends proposals until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const backoff = new Backoff({ initialMs: 20, maxMs: 500 }, this.#deps.entropy)
    while (!signal.aborted) {
      this.#decideWaiting()
      const alterations = this.#collectPending()
      const brokerEpoch = this.#deps.registrationState.brokerEpoch()
      if (alterations.length === 0) {
        if (this.#undecided.size === 0) await this.#added.wait({ signal })
        continue
      }
      if (brokerEpoch !== undefined && (await this.#send(alterations, signal))) {
        backoff.reset()
        continue
      }
      await sleep(this.#deps.clock, backoff.nextMs(), signal)
    }
  }

  #decideWaiting(): void {
    for (const hosted of this.#undecided) {
      if (this.#pending.size >= countMaxPerRequest) return
      this.#undecided.delete(hosted)
      this.maybeUpdateIsr(hosted)
    }
  }

  /** Returns the changes to send, and drops those that the metadata has superseded. */
  #collectPending(): readonly PartitionAlteration[] {
    const alterations: PartitionAlteration[] = []
    for (const [key, { hosted, alteration }] of this.#resigning) {
      const current = hosted.state.registration()
      if (hosted.isDropped() || current?.leaderEpoch !== alteration.leaderEpoch) {
        this.#resigning.delete(key)
        continue
      }
      alterations.push({ ...alteration, partitionEpoch: current.partitionEpoch })
    }
    for (const [key, hosted] of this.#pending) {
      if (alterations.length >= countMaxPerRequest) break
      const proposal = hosted.state.leader()?.proposal()
      if (proposal === undefined || hosted.isDropped()) {
        this.#pending.delete(key)
        continue
      }
      const { topicId, partition } = hosted
      alterations.push({ topicId, partition, ...proposal, resigns: false })
    }
    return alterations.slice(0, countMaxPerRequest)
  }

  /** Returns true if no change needs a retry. */
  async #send(alterations: readonly PartitionAlteration[], signal: AbortSignal): Promise<boolean> {
    const { connection, registrationState, localId } = this.#deps
    const brokerEpoch = registrationState.brokerEpoch()
    if (brokerEpoch === undefined) return false
    const request = { brokerId: localId, brokerEpoch, partitions: alterations }
    try {
      const options = { timeoutMs: requestTimeoutMs, signal }
      const outcome = await connection.request('alter-partition', request, options)
      if (!outcome.ok) {
        this.#rejections.recordRejection(outcome)
        return false
      }
      this.#rejections.recordSuccess()
      // A partition may be in the list twice, with a resignation and then a proposal. The map keeps the resignation.
      const byKey = new Map(
        alterations.toReversed().map((requested) => [partitionKey(requested), requested]),
      )
      const isMany = alterations.length > loggedCountMax
      if (isMany)
        this.#deps.telemetry.log('info', 'isr-changes-requested', { partitionCount: byKey.size })
      let isComplete = true
      for (const result of outcome.value.partitions) {
        const [key, code] = [partitionKey(result), result.error?.code]
        if (result.error === undefined) this.#rejections.recordSuccess(key)
        else this.#rejections.recordRejection(result.error, key)
        this.#log(byKey.get(key), code, isMany)
        if (!this.#handleResult(key, byKey.get(key), code)) isComplete = false
      }
      return isComplete
    } catch (cause) {
      if (cause instanceof TransportFault) return false
      throw cause
    }
  }

  /** Handles the result for one partition. Returns true if it needs no retry. */
  #handleResult(
    key: string,
    requested: PartitionAlteration | undefined,
    code: ErrorCode | undefined,
  ): boolean {
    if (requested?.resigns === true) {
      // The new epoch may have arrived through the metadata log first, and this broker may have resigned from it too.
      const isSame = this.#resigning.get(key)?.alteration.leaderEpoch === requested.leaderEpoch
      if (code === undefined && isSame) this.#resigning.delete(key)
      return code === undefined
    }
    const hosted = this.#pending.get(key)
    const leader = hosted?.state.leader()
    const proposal = leader?.proposal()
    if (hosted === undefined || leader === undefined || proposal === undefined) return true
    if (proposal.partitionEpoch !== requested?.partitionEpoch) return true
    if (code === undefined) {
      this.#pending.delete(key)
      return true
    }
    if (!definiteRejections.has(code)) return false
    this.#pending.delete(key)
    // The high watermark or a read may have been waiting only for the proposed replica.
    leader.proposalRefused(proposal)
    this.#deps.announcer.partitionChanged(hosted)
    this.#deps.announcer.flush()
    return true
  }

  #log(
    requested: PartitionAlteration | undefined,
    code: ErrorCode | undefined,
    isMany: boolean,
  ): void {
    if (requested === undefined) return
    const { topicId, partition, resigns, newIsr } = requested
    const isr = newIsr.map(({ brokerId }) => brokerId)
    const level = code === undefined && !isMany ? 'info' : 'debug'
    this.#deps.telemetry.log(level, 'isr-change-requested', {
      topicId,
      partition,
      isr,
      resigns,
      code,
    })
  }
}
