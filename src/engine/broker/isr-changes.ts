/**
 * Sends the leaders' proposals for their ISRs to the controller: gathers them, sends one request at a time,
 * and repeats each proposal until the controller refuses it for good or the image shows it.
 *
 * Invariant: as long as the controller may still accept a proposal, the leader's maximal ISR includes it
 * (`core/replica/leader.ts`).
 */
import { type NodeId } from '../../base/id.ts'
import { type PartitionAlteration } from '../../core/api/alter-partition.ts'
import { type ErrorCode } from '../../core/api/error-code.ts'
import { type BrokerFacts } from '../../core/replica/isr-change.ts'
import { partitionKey } from '../../core/replica/fetch-plan.ts'
import { type Leader } from '../../core/replica/leader.ts'
import { TransportFault } from '../ports/fault.ts'
import { type Clock } from '../ports/clock.ts'
import { type Entropy } from '../ports/entropy.ts'
import { type Telemetry } from '../ports/telemetry.ts'
import { Bell } from '../runtime/bell.ts'
import { RefusalWatch } from '../runtime/refusal-watch.ts'
import { sleep } from '../runtime/sleep.ts'
import { Backoff } from '../runtime/retry.ts'
import { type ControllerLink } from './controller-link.ts'
import { type Announcer } from '../partitions/announcer.ts'
import { type HostedPartition } from '../partitions/hosted-partition.ts'
import { type Standing } from './standing.ts'

export interface IsrChangesParts {
  readonly clock: Clock
  readonly entropy: Entropy
  readonly telemetry: Telemetry
  readonly link: ControllerLink
  readonly standing: Standing
  readonly localId: NodeId
  readonly lagMsMax: number
  readonly brokers: (id: NodeId) => BrokerFacts | undefined
  /** Whether every controller knows `hasAll`. An older one would take a leader that hands over for unclean. */
  readonly mayHandOver: () => boolean
  /** Told when a high watermark moves because a refused proposal no longer counts. */
  readonly announcer: Announcer
}

/** Codes which say that the controller did not make the change and never will. */
const finalCodes: ReadonlySet<ErrorCode> = new Set([
  'INELIGIBLE_REPLICA',
  'INVALID_REQUEST',
  'OPERATION_NOT_ATTEMPTED',
  'NOT_ENOUGH_REPLICAS',
])

const requestTimeoutMs = 2000
const countMaxPerRequest = 1000
/** A request for more partitions is one line of the log: a broker that comes back changes the ISRs of all. */
const loggedCountMax = 20

/** The proposals of one broker. */
export class IsrChanges {
  readonly #parts: IsrChangesParts
  readonly #asking = new Map<string, HostedPartition>()
  readonly #resigning = new Map<
    string,
    { readonly hosted: HostedPartition; readonly alteration: PartitionAlteration }
  >()
  readonly #added = new Bell()
  readonly #refusals: RefusalWatch

  constructor(parts: IsrChangesParts) {
    this.#parts = parts
    this.#refusals = new RefusalWatch(parts, 'alter-partition')
  }

  /**
   * Proposes another ISR if a follower of this partition may join it or has to leave it, or another leader if no
   * follower gets records from this one.
   */
  consider(hosted: HostedPartition): void {
    const leader = hosted.state.leader()
    if (leader === undefined || leader.proposal() !== undefined) return
    const { brokers, lagMsMax, clock } = this.#parts
    const inputs = { brokers, lagMsMax, nowMs: clock.nowMs() }
    const proposal = leader.decideIsr(inputs)
    // A damaged log gives its lead up by `storage-failures.ts`, and never as one that has all.
    const isWhole = hosted.log.damagedFrom() === undefined
    if (isWhole && this.#parts.mayHandOver() && leader.decideHandOver(inputs)) {
      const { topicName: topic, partition } = hosted
      this.#parts.telemetry.log('warn', 'leader-hands-over', { topic, partition })
      this.resign(hosted, leader, true)
    }
    if (proposal === undefined) return
    this.#asking.set(hosted.key, hosted)
    this.#added.ring()
  }

  /**
   * This leader cannot go on: asks for another leader, or for itself under a higher epoch. `hasAll` says that the log
   * still has all that is committed.
   */
  resign(hosted: HostedPartition, leader: Leader, hasAll: boolean): void {
    const { leaderEpoch, partitionEpoch, isr } = leader.registration()
    const newIsr = isr.flatMap((brokerId) => {
      const epoch = leader.follower(brokerId)?.brokerEpoch ?? this.#parts.brokers(brokerId)?.epoch
      return epoch === undefined ? [] : [{ brokerId, brokerEpoch: epoch }]
    })
    const { topicId, partition } = hosted
    const state = { topicId, partition, leaderEpoch, partitionEpoch, newIsr }
    const alteration = { ...state, resigns: true, ...(hasAll && { hasAll }) }
    this.#resigning.set(hosted.key, { hosted, alteration })
    this.#added.ring()
  }

  /** Sends proposals until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const backoff = new Backoff({ initialMs: 20, maxMs: 500 }, this.#parts.entropy)
    while (!signal.aborted) {
      const alterations = this.#gather()
      const brokerEpoch = this.#parts.standing.brokerEpoch()
      if (alterations.length === 0) {
        await this.#added.wait({ signal })
        continue
      }
      if (brokerEpoch !== undefined && (await this.#send(alterations, signal))) {
        backoff.reset()
        continue
      }
      await sleep(this.#parts.clock, backoff.nextMs(), signal)
    }
  }

  /** The proposals that still have to be sent. Those that the image has overtaken are dropped. */
  #gather(): readonly PartitionAlteration[] {
    const alterations: PartitionAlteration[] = []
    for (const [key, { hosted, alteration }] of this.#resigning) {
      const now = hosted.state.registration()
      if (hosted.isDropped() || now?.leaderEpoch !== alteration.leaderEpoch) {
        this.#resigning.delete(key)
        continue
      }
      alterations.push({ ...alteration, partitionEpoch: now.partitionEpoch })
    }
    for (const [key, hosted] of this.#asking) {
      if (alterations.length >= countMaxPerRequest) break
      const proposal = hosted.state.leader()?.proposal()
      if (proposal === undefined || hosted.isDropped()) {
        this.#asking.delete(key)
        continue
      }
      const { topicId, partition } = hosted
      alterations.push({ topicId, partition, ...proposal, resigns: false })
    }
    return alterations.slice(0, countMaxPerRequest)
  }

  /** True when no proposal has to be sent again. */
  async #send(alterations: readonly PartitionAlteration[], signal: AbortSignal): Promise<boolean> {
    const { link, standing, localId } = this.#parts
    const brokerEpoch = standing.brokerEpoch()
    if (brokerEpoch === undefined) return false
    const request = { brokerId: localId, brokerEpoch, partitions: alterations }
    try {
      const options = { timeoutMs: requestTimeoutMs, signal }
      const outcome = await link.request('alter-partition', request, options)
      if (!outcome.ok) {
        this.#refusals.refused(outcome)
        return false
      }
      this.#refusals.passed()
      // A partition may be in the list twice, with a resignation and then a proposal. The map keeps the resignation.
      const byKey = new Map(alterations.toReversed().map((asked) => [partitionKey(asked), asked]))
      const isMany = alterations.length > loggedCountMax
      if (isMany) this.#parts.telemetry.log('info', 'isrs-asked', { partitionCount: byKey.size })
      let isSettled = true
      for (const answer of outcome.value.partitions) {
        const [key, code] = [partitionKey(answer), answer.error?.code]
        if (answer.error === undefined) this.#refusals.passed(key)
        else this.#refusals.refused(answer.error, key)
        this.#log(byKey.get(key), code, isMany)
        if (!this.#answered(key, byKey.get(key), code)) isSettled = false
      }
      return isSettled
    } catch (cause) {
      if (cause instanceof TransportFault) return false
      throw cause
    }
  }

  /** Takes the controller's answer for one partition; true when it has not to be asked again. */
  #answered(
    key: string,
    asked: PartitionAlteration | undefined,
    code: ErrorCode | undefined,
  ): boolean {
    if (asked?.resigns === true) {
      // The new epoch may have come by the metadata log before this answer, and may have been given up in its turn.
      const isSame = this.#resigning.get(key)?.alteration.leaderEpoch === asked.leaderEpoch
      if (code === undefined && isSame) this.#resigning.delete(key)
      return code === undefined
    }
    const hosted = this.#asking.get(key)
    const leader = hosted?.state.leader()
    const proposal = leader?.proposal()
    if (hosted === undefined || leader === undefined || proposal === undefined) return true
    if (proposal.partitionEpoch !== asked?.partitionEpoch) return true
    if (code === undefined) {
      this.#asking.delete(key)
      return true
    }
    if (!finalCodes.has(code)) return false
    this.#asking.delete(key)
    // The high watermark, or a read, may have waited only for the replica that was proposed.
    leader.proposalRefused(proposal)
    this.#parts.announcer.moved(hosted)
    this.#parts.announcer.flush()
    return true
  }

  #log(asked: PartitionAlteration | undefined, code: ErrorCode | undefined, isMany: boolean): void {
    if (asked === undefined) return
    const { topicId, partition, resigns, newIsr } = asked
    const isr = newIsr.map(({ brokerId }) => brokerId)
    const level = code === undefined && !isMany ? 'info' : 'debug'
    this.#parts.telemetry.log(level, 'isr-asked', { topicId, partition, isr, resigns, code })
  }
}
