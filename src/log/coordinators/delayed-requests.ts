/**
 * Holds JoinGroup and SyncGroup requests whose responses depend on other members, like Kafka's purgatory. Each request
 * completes exactly once: through its ticket, or at its deadline.
 */
import { type Outcome, reject } from '../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import { type Ticket } from './core/group/classic/classic-members.ts'
import { type TimerWheel } from '../../runtime/timer-wheel.ts'

/** Delayed requests that share a response type. */
export class DelayedRequests<T> {
  readonly #wheel: TimerWheel
  readonly #waiting = new Map<Ticket, (outcome: Outcome<T>) => void>()
  #ticketCount = 0

  constructor(wheel: TimerWheel) {
    this.#wheel = wheel
  }

  /** Passes a new ticket to `begin`, and resolves when that ticket is completed. */
  async delay(
    { deadlineAtMs, signal }: Pick<RequestContext, 'deadlineAtMs' | 'signal'>,
    begin: (ticket: Ticket) => void,
  ): Promise<Outcome<T>> {
    const ticket = this.#ticketCount++
    return new Promise((resolve) => {
      const expire = (): void => {
        this.complete(
          ticket,
          reject('REQUEST_TIMED_OUT', 'Timed out waiting for the other members of the group.'),
        )
      }
      const timer = this.#wheel.at(deadlineAtMs, expire)
      signal?.addEventListener('abort', expire, { once: true })
      this.#waiting.set(ticket, (outcome) => {
        timer.cancel()
        signal?.removeEventListener('abort', expire)
        resolve(outcome)
      })
      begin(ticket)
    })
  }

  /** Completes the request with this ticket, unless it has already completed. */
  complete(ticket: Ticket, outcome: Outcome<T>): void {
    const respond = this.#waiting.get(ticket)
    this.#waiting.delete(ticket)
    respond?.(outcome)
  }

  completeAll(outcome: Outcome<never>): void {
    for (const ticket of [...this.#waiting.keys()]) this.complete(ticket, outcome)
  }
}
