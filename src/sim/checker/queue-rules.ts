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
import { type Acknowledgement } from '../../core/api/share-groups.ts'
import { type Violation } from './history.ts'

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
  readonly word: Acknowledgement['type']
  readonly deliveryCount: number | undefined
}

export type QueueEvent =
  | Delivered
  /** A member sent an acknowledgement. */
  | (SeenRequest & SeenAcknowledgement & { readonly type: 'said' })
  /** The broker confirmed an acknowledgement. */
  | (CompletedRequest & SeenAcknowledgement & { readonly type: 'taken' })
  | { readonly type: 'leaves'; readonly member: string; readonly sentAtMs: number }
  /** A handler completed successfully. */
  | { readonly type: 'handled'; readonly recordName: RecordName }
  | { readonly type: 'begun-after-stop'; readonly member: string; readonly recordName: RecordName }

interface RecordPast {
  readonly deliveries: Delivered[]
  readonly said: (SeenRequest & SeenAcknowledgement)[]
  readonly renewals: (CompletedRequest & SeenAcknowledgement)[]
  closedAtMs: number
  isHandled: boolean
}

export class QueueRules {
  readonly #records = new Map<RecordName, RecordPast>()
  readonly #leftAtMs = new Map<string, number>()
  readonly #violations: Violation[] = []

  observe(event: QueueEvent): void {
    if (event.type === 'leaves') {
      if (!this.#leftAtMs.has(event.member)) this.#leftAtMs.set(event.member, event.sentAtMs)
      return
    }
    const past = this.#pastOf(event.recordName)
    switch (event.type) {
      case 'delivered':
        this.#checkDelivery(past, event)
        past.deliveries.push(event)
        return
      case 'said':
        past.said.push(event)
        if (event.word === 'accept' && !past.isHandled)
          this.#violate(
            'Q5',
            `${event.member} accepted ${event.recordName}, which was never handled`,
          )
        return
      case 'taken':
        if (event.word === 'renew') past.renewals.push(event)
        if (event.word === 'accept' || event.word === 'reject')
          past.closedAtMs = Math.min(past.closedAtMs, event.atMs)
        return
      case 'handled':
        past.isHandled = true
        return
      case 'begun-after-stop':
        this.#violate(
          'Q5',
          `${event.member} started handling ${event.recordName} after it was stopped`,
        )
    }
  }

  /** Returns the first violation so far. */
  broken(): Violation | undefined {
    return this.#violations[0]
  }

  /** Returns all violations. Call it once the cluster reports that the group has finished all of `recordNames`. */
  finish(
    recordNames: readonly RecordName[],
    deadLetters: ReadonlySet<RecordName>,
  ): readonly Violation[] {
    const lost = recordNames.find(
      (recordName) => !this.#pastOf(recordName).isHandled && !deadLetters.has(recordName),
    )
    if (lost !== undefined) this.#violate('Q2', `${lost} was neither handled nor dead-lettered`)
    return this.#violations
  }

  #checkDelivery(past: RecordPast, now: Delivered): void {
    const what = `${now.member} received ${now.recordName} as delivery ${now.deliveryCount} at ${now.atMs}`
    if (now.sentAtMs > past.closedAtMs)
      this.#violate('Q1', `${what}, although it was finished at ${past.closedAtMs}`)
    for (const before of past.deliveries) {
      if (before.atMs >= now.sentAtMs) continue
      if (now.atMs < this.#heldUntilMs(past, before, now.broker))
        this.#violate('Q3', `${what}, while ${before.member} held it`)
      const isHandedBack = this.#saidAtMs(past, before, ['return']) < Infinity
      if (now.deliveryCount < before.deliveryCount + (isHandedBack ? 0 : 1))
        this.#violate('Q4', `${what}, after ${before.member} had delivery ${before.deliveryCount}`)
    }
  }

  /**
   * A lock renewal is not persisted, so it binds only the broker that accepted it. Another broker may already be the
   * leader.
   */
  #heldUntilMs(past: RecordPast, held: Delivered, broker: string): number {
    if (held.lockMs === undefined) return -Infinity
    const renewals = past.renewals.filter((one) => isAbout(one, held) && one.broker === broker)
    const lockedAtMs = Math.max(held.sentAtMs, ...renewals.map(({ sentAtMs }) => sentAtMs))
    return Math.min(lockedAtMs + held.lockMs, this.#saidAtMs(past, held, ['release', 'return']))
  }

  /** Returns when the member first sent one of these acknowledgement types for the delivery, or left the group. */
  #saidAtMs(
    past: RecordPast,
    held: Delivered,
    words: readonly SeenAcknowledgement['word'][],
  ): number {
    const said = past.said.filter((one) => isAbout(one, held) && words.includes(one.word))
    const leftAtMs = held.lockMs === undefined ? undefined : this.#leftAtMs.get(held.member)
    return Math.min(leftAtMs ?? Infinity, ...said.map(({ sentAtMs }) => sentAtMs))
  }

  #pastOf(recordName: RecordName): RecordPast {
    const known = this.#records.get(recordName)
    if (known !== undefined) return known
    const past = { deliveries: [], said: [], renewals: [], closedAtMs: Infinity, isHandled: false }
    this.#records.set(recordName, past)
    return past
  }

  #violate(rule: string, message: string): void {
    this.#violations.push({ rule, message })
  }
}

function isAbout(
  { member, deliveryCount }: SeenRequest & SeenAcknowledgement,
  held: Delivered,
): boolean {
  return member === held.member && (deliveryCount ?? held.deliveryCount) === held.deliveryCount
}
