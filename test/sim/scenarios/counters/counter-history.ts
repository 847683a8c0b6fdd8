/**
 * Checks that the counters of one partition are linearizable. Each change names its predecessor, so the changes form a
 * chain from the newest back to the first, which is the true history. A response is correct if it has a position in the
 * chain, if replaying the chain to that position gives the same count, and if it is not older than any response that
 * arrived before its request was sent.
 */
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { type CounterResult, type CounterOperation } from './counter-state-machine.ts'

/** A request to a counter, and its outcome. */
interface CounterRequest {
  readonly operation: CounterOperation
  readonly sentAt: number
  /** ID of the preceding change. Set once the state machine has decided on the request. */
  after?: string
  response?: CounterResult
  respondedAt?: number
  /** Set if the request was rejected, in which case it must not have taken effect. */
  isRejected?: boolean
}

/** A completed request and its position in the chain, counted in changes. */
interface OrderedRequest extends CounterRequest {
  readonly id: string
  readonly position: number
}

/** All requests to the counters of one partition. */
export class CounterHistory {
  readonly #partition: string
  readonly #requests = new Map<string, CounterRequest>()
  #now = 0

  constructor(partition: string) {
    this.#partition = partition
  }

  responseCount(): number {
    return [...this.#requests.values()].filter(({ response }) => response !== undefined).length
  }

  /** Records a new request. `id` is unique. */
  sent(id: string, operation: CounterOperation): void {
    this.#requests.set(id, { operation, sentAt: this.#tick() })
  }

  /** Records the state machine's decision on a request. The resulting records may still be lost. */
  decided(id: string, after: string): void {
    this.#requestOf(id).after = after
  }

  responded(id: string, response: CounterResult): void {
    Object.assign(this.#requestOf(id), { response, respondedAt: this.#tick() })
  }

  /** Records that a request was rejected, so it must not take effect. */
  refused(id: string): void {
    this.#requestOf(id).isRejected = true
  }

  /** Checks all responses. `newest` is the ID of the very last change, which must have been acknowledged. */
  check(newest: string): readonly Violation[] {
    const chain = this.#chainTo(newest)
    const positions = new Map(chain.map((id, index) => [id, index + 1]))
    positions.set('', 0)
    const messages: string[] = []
    const ordered: OrderedRequest[] = []
    for (const [id, request] of this.#requests) {
      const { response, isRejected, operation } = request
      if (isRejected === true && positions.has(id))
        messages.push(`${id} was rejected, but took effect`)
      if (response === undefined) continue
      const position = positions.get(operation.type === 'read' ? response.after : id)
      if (position === undefined)
        messages.push(`${id} (${operation.type}) is not in the true history`)
      else ordered.push({ ...request, id, position })
    }
    messages.push(...this.#wrongCounts(chain, ordered), ...staleResponses(ordered))
    return messages.map((message) => ({
      rule: 'COUNTERS',
      message: `${this.#partition}: ${message}`,
    }))
  }

  #chainTo(newest: string): readonly string[] {
    const chain: string[] = []
    const seen = new Set<string>()
    for (let id = newest; id !== '' && !seen.has(id); id = this.#requests.get(id)?.after ?? '') {
      seen.add(id)
      chain.push(id)
    }
    return chain.reverse()
  }

  /** Finds responses whose count differs from a replay of the chain. */
  #wrongCounts(chain: readonly string[], ordered: readonly OrderedRequest[]): readonly string[] {
    const responsesAt = new Map<number, OrderedRequest[]>()
    for (const one of ordered) responsesAt.getOrInsert(one.position, []).push(one)
    const counts = new Map<string, number>()
    const wrong: string[] = []
    for (let position = 0; position <= chain.length; position++) {
      const change = this.#requests.get(chain[position - 1] ?? '')?.operation
      if (change !== undefined)
        counts.set(change.name, change.type === 'add' ? (counts.get(change.name) ?? 0) + 1 : 0)
      for (const { id, operation, response } of responsesAt.get(position) ?? []) {
        const count = counts.get(operation.name) ?? 0
        if (response?.count === count) continue
        wrong.push(
          `${id} (${operation.type} ${operation.name}) returned ${response?.count ?? '?'}, expected ${count}`,
        )
      }
    }
    return wrong
  }

  #tick(): number {
    this.#now += 1
    return this.#now
  }

  #requestOf(id: string): CounterRequest {
    const request = this.#requests.get(id)
    if (request === undefined) throw new Error(`${id} was never requested`)
    return request
  }
}

/** Finds responses that are older than a response that arrived before their request was sent. */
function staleResponses(ordered: readonly OrderedRequest[]): readonly string[] {
  const byResponseTime = ordered.toSorted(
    (one, other) => (one.respondedAt ?? 0) - (other.respondedAt ?? 0),
  )
  const wrong: string[] = []
  let newest = 0
  let next = 0
  for (const { id, operation, sentAt, position } of ordered.toSorted(
    (a, b) => a.sentAt - b.sentAt,
  )) {
    for (
      let one = byResponseTime[next];
      one !== undefined && (one.respondedAt ?? 0) < sentAt;
      one = byResponseTime[++next]
    )
      newest = Math.max(newest, one.position)
    const least = operation.type === 'read' ? newest : newest + 1
    if (position < least)
      wrong.push(
        `${id} (${operation.type}) saw ${position} changes, after a response had shown ${newest}`,
      )
  }
  return wrong
}
