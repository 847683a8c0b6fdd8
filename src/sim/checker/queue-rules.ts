/**
 * The rules of one share group, judged from what its members asked and were answered. A broker decided somewhere between
 * the two times of a request, so one request counts as later than another only if it was sent after that one's answer.
 *
 * Q1: a record whose acceptance or rejection was answered never comes back.
 * Q2: no record is lost: each was handled, or has a dead letter.
 * Q3: a record that a worker certainly holds is given to nobody else.
 * Q4: each delivery has a higher count than those before it, unless those were handed back unbegun.
 * Q5: a worker accepts only what its handler has done, and begins no handler after its stop.
 */
import { type Acknowledgement } from '../../core/api/share-groups.ts'
import { type Violation } from './history.ts'

/** A record, as `topic-0-1@17`. */
type RecordName = string

interface SeenRequest {
  readonly member: string
  readonly place: RecordName
  readonly askedAtMs: number
}

interface Answered extends SeenRequest {
  readonly broker: string
  readonly atMs: number
}

interface Delivered extends Answered {
  readonly type: 'delivered'
  readonly deliveryCount: number
  /** Absent for a member that is no worker: its locks end with the leadership. */
  readonly lockMs?: number
}

interface SeenAcknowledgement {
  readonly word: Acknowledgement['type']
  readonly deliveryCount: number | undefined
}

export type QueueEvent =
  | Delivered
  /** A word was sent. */
  | (SeenRequest & SeenAcknowledgement & { readonly type: 'said' })
  /** The broker answered that it counts. */
  | (Answered & SeenAcknowledgement & { readonly type: 'taken' })
  | { readonly type: 'leaves'; readonly member: string; readonly askedAtMs: number }
  /** A handler has ended well. */
  | { readonly type: 'handled'; readonly place: RecordName }
  | { readonly type: 'begun-after-stop'; readonly member: string; readonly place: RecordName }

interface RecordPast {
  readonly deliveries: Delivered[]
  readonly said: (SeenRequest & SeenAcknowledgement)[]
  readonly renewals: (Answered & SeenAcknowledgement)[]
  closedAtMs: number
  isHandled: boolean
}

export class QueueRules {
  readonly #records = new Map<RecordName, RecordPast>()
  readonly #leftAtMs = new Map<string, number>()
  readonly #violations: Violation[] = []

  observe(event: QueueEvent): void {
    if (event.type === 'leaves') {
      if (!this.#leftAtMs.has(event.member)) this.#leftAtMs.set(event.member, event.askedAtMs)
      return
    }
    const past = this.#pastOf(event.place)
    switch (event.type) {
      case 'delivered':
        this.#judge(past, event)
        past.deliveries.push(event)
        return
      case 'said':
        past.said.push(event)
        if (event.word === 'accept' && !past.isHandled)
          this.#violate('Q5', `${event.member} accepted ${event.place}, which nobody has handled`)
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
        this.#violate('Q5', `${event.member} began ${event.place} after its stop`)
    }
  }

  /** The first rule that was broken so far. */
  broken(): Violation | undefined {
    return this.#violations[0]
  }

  /** To be called once the cluster says that the group is done with all of `places`. */
  finish(places: readonly RecordName[], letters: ReadonlySet<RecordName>): readonly Violation[] {
    const lost = places.find((place) => !this.#pastOf(place).isHandled && !letters.has(place))
    if (lost !== undefined) this.#violate('Q2', `${lost} was not handled, and has no dead letter`)
    return this.#violations
  }

  #judge(past: RecordPast, now: Delivered): void {
    const what = `${now.member} got ${now.place} as delivery ${now.deliveryCount} at ${now.atMs}`
    if (now.askedAtMs > past.closedAtMs)
      this.#violate('Q1', `${what}, though it was done at ${past.closedAtMs}`)
    for (const before of past.deliveries) {
      if (before.atMs >= now.askedAtMs) continue
      if (now.atMs < this.#heldUntilMs(past, before, now.broker))
        this.#violate('Q3', `${what}, while ${before.member} held it`)
      const isHandedBack = this.#saidAtMs(past, before, ['return']) < Infinity
      if (now.deliveryCount < before.deliveryCount + (isHandedBack ? 0 : 1))
        this.#violate('Q4', `${what}, after ${before.member} had delivery ${before.deliveryCount}`)
    }
  }

  /** A renewal is not stored, so it binds only the broker that took it: another may lead already. */
  #heldUntilMs(past: RecordPast, held: Delivered, broker: string): number {
    if (held.lockMs === undefined) return -Infinity
    const renewals = past.renewals.filter((one) => isAbout(one, held) && one.broker === broker)
    const lockedAtMs = Math.max(held.askedAtMs, ...renewals.map(({ askedAtMs }) => askedAtMs))
    return Math.min(lockedAtMs + held.lockMs, this.#saidAtMs(past, held, ['release', 'return']))
  }

  /** When the member first sent one of these words about a delivery, or left. */
  #saidAtMs(
    past: RecordPast,
    held: Delivered,
    words: readonly SeenAcknowledgement['word'][],
  ): number {
    const said = past.said.filter((one) => isAbout(one, held) && words.includes(one.word))
    const leftAtMs = held.lockMs === undefined ? undefined : this.#leftAtMs.get(held.member)
    return Math.min(leftAtMs ?? Infinity, ...said.map(({ askedAtMs }) => askedAtMs))
  }

  #pastOf(place: RecordName): RecordPast {
    const known = this.#records.get(place)
    if (known !== undefined) return known
    const past = { deliveries: [], said: [], renewals: [], closedAtMs: Infinity, isHandled: false }
    this.#records.set(place, past)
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
