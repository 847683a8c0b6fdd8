/**
 * Checks one share group (KIP-932) from the requests and responses of its members. A broker acts at some point between
 * a request and its response, so one request is only ordered after another if it was sent after the other's response.
 *
 * - Q1: a record is never redelivered after its accept or reject was confirmed.
 * - Q2: no record is lost. Each one was handled or dead-lettered.
 * - Q3: a record is not delivered to another member while a worker certainly holds its lock.
 * - Q4: each delivery has a higher delivery count than the earlier ones, unless those were returned unprocessed.
 * - Q5: a worker accepts only records that its handler has completed, and starts no handler after it was stopped.
 */
import { type Acknowledgement } from '../../../../src/features/queues/core/api/share-groups.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'

/** Identifies a record, as in `topic-0-1@17`. */
type RecordName = string

interface SeenRequest {
  readonly member: string
  readonly recordName: RecordName
  readonly sentAtMs: number
}

interface CompletedRequest extends SeenRequest {
  readonly broker: string
  readonly atMs: number
}

interface Delivered extends CompletedRequest {
  readonly type: 'delivered'
  readonly deliveryCount: number
  /** Absent for a member that is not an SDK worker, because its locks do not survive a leader change. */
  readonly lockMs?: number
}

interface SeenAcknowledgement {
  readonly acknowledgeType: Acknowledgement['type']
  readonly deliveryCount: number | undefined
}

export type QueueEvent =
  | Delivered
  /** A member sent an acknowledgement. */
  | (SeenRequest & SeenAcknowledgement & { readonly type: 'said' })
  /** The broker confirmed an acknowledgement. */
  | (CompletedRequest & SeenAcknowledgement & { readonly type: 'taken' })
  | { readonly type: 'leaves'; readonly member: string; readonly sentAtMs: number }
  /** A worker's handler was called. */
  | (Omit<SeenRequest, 'sentAtMs'> & {
      readonly type: 'started'
      readonly attempt: number
      readonly atMs: number
    })
  /** A handler completed successfully. */
  | { readonly type: 'handled'; readonly recordName: RecordName }
  | { readonly type: 'begun-after-stop'; readonly member: string; readonly recordName: RecordName }

interface RecordHistory {
  readonly deliveries: Delivered[]
  readonly acknowledgements: (SeenRequest & SeenAcknowledgement)[]
  readonly renewals: (CompletedRequest & SeenAcknowledgement)[]
  finishedAtMs: number
  isHandled: boolean
}

export class QueueChecker {
  readonly #records = new Map<RecordName, RecordHistory>()
  readonly #leftAtMs = new Map<string, number>()
  readonly #violations: Violation[] = []

  observe(event: QueueEvent): void {
    if (event.type === 'leaves') {
      this.#leftAtMs.getOrInsert(event.member, event.sentAtMs)
      return
    }
    const history = this.#historyOf(event.recordName)
    switch (event.type) {
      case 'delivered':
        this.#checkDelivery(history, event)
        history.deliveries.push(event)
        return
      case 'said':
        history.acknowledgements.push(event)
        if (event.acknowledgeType === 'accept' && !history.isHandled)
          this.#report(
            'Q5',
            `${event.member} accepted ${event.recordName}, which was never handled`,
          )
        return
      case 'taken':
        if (event.acknowledgeType === 'renew') history.renewals.push(event)
        if (event.acknowledgeType === 'accept' || event.acknowledgeType === 'reject')
          history.finishedAtMs = Math.min(history.finishedAtMs, event.atMs)
        return
      case 'started':
        return
      case 'handled':
        history.isHandled = true
        return
      case 'begun-after-stop':
        this.#report(
          'Q5',
          `${event.member} started handling ${event.recordName} after it was stopped`,
        )
    }
  }

  /** Returns the first violation so far. */
  firstViolation(): Violation | undefined {
    return this.#violations[0]
  }

  /** Returns all violations. Call it once the cluster reports that the group has finished all of `recordNames`. */
  finish(
    recordNames: readonly RecordName[],
    deadLetters: ReadonlySet<RecordName>,
  ): readonly Violation[] {
    const lost = recordNames.find(
      (recordName) => !this.#historyOf(recordName).isHandled && !deadLetters.has(recordName),
    )
    if (lost !== undefined) this.#report('Q2', `${lost} was neither handled nor dead-lettered`)
    return this.#violations
  }

  #checkDelivery(history: RecordHistory, delivery: Delivered): void {
    const what = `${delivery.member} received ${delivery.recordName} as delivery ${delivery.deliveryCount} at ${delivery.atMs}`
    if (delivery.sentAtMs > history.finishedAtMs)
      this.#report('Q1', `${what}, although it was finished at ${history.finishedAtMs}`)
    for (const before of history.deliveries) {
      if (before.atMs >= delivery.sentAtMs) continue
      if (delivery.atMs < this.#heldUntilMs(history, before, delivery.broker))
        this.#report('Q3', `${what}, while ${before.member} held it`)
      const wasReturned = this.#acknowledgedAtMs(history, before, ['return']) < Infinity
      if (delivery.deliveryCount < before.deliveryCount + (wasReturned ? 0 : 1))
        this.#report('Q4', `${what}, after ${before.member} had delivery ${before.deliveryCount}`)
    }
  }

  /**
   * A lock renewal is not persisted, so it binds only the broker that accepted it. Another broker may already be the
   * leader.
   */
  #heldUntilMs(history: RecordHistory, held: Delivered, broker: string): number {
    if (held.lockMs === undefined) return -Infinity
    const renewals = history.renewals.filter((one) => refersTo(one, held) && one.broker === broker)
    const lockedAtMs = Math.max(held.sentAtMs, ...renewals.map(({ sentAtMs }) => sentAtMs))
    return Math.min(
      lockedAtMs + held.lockMs,
      this.#acknowledgedAtMs(history, held, ['release', 'return']),
    )
  }

  /** Returns when the member first sent one of these acknowledgement types for the delivery, or left the group. */
  #acknowledgedAtMs(
    history: RecordHistory,
    held: Delivered,
    acknowledgeTypes: readonly SeenAcknowledgement['acknowledgeType'][],
  ): number {
    const sent = history.acknowledgements.filter(
      (one) => refersTo(one, held) && acknowledgeTypes.includes(one.acknowledgeType),
    )
    const leftAtMs = held.lockMs === undefined ? undefined : this.#leftAtMs.get(held.member)
    return Math.min(leftAtMs ?? Infinity, ...sent.map(({ sentAtMs }) => sentAtMs))
  }

  #historyOf(recordName: RecordName): RecordHistory {
    return this.#records.getOrInsertComputed(recordName, () => ({
      deliveries: [],
      acknowledgements: [],
      renewals: [],
      finishedAtMs: Infinity,
      isHandled: false,
    }))
  }

  #report(rule: string, message: string): void {
    this.#violations.push({ rule, message })
  }
}

function refersTo(
  { member, deliveryCount }: SeenRequest & SeenAcknowledgement,
  held: Delivered,
): boolean {
  return member === held.member && (deliveryCount ?? held.deliveryCount) === held.deliveryCount
}
