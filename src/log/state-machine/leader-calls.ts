/**
 * Sends a broker's requests to the leader of a partition, and holds the retry policy for them. A request is abandoned
 * when the leader changes, because a hung leader would otherwise block the caller for the whole timeout. `isRetriable`
 * (`protocol/core/api/error-code.ts`) defines which error codes are transient.
 */
import { type NodeId } from '../../base/id.ts'
import { AbortFlag } from '../../protocol/core/api/abort-flag.ts'
import { type ApiName, type Apis } from '../../protocol/core/api/apis.ts'
import { isRetriable, type Outcome } from '../../protocol/core/api/error-code.ts'
import { type Ports } from '../../ports/ports.ts'
import { type RequestOptions } from '../../ports/transport.ts'
import { type Notifier } from '../../runtime/notifier.ts'
import { offAbort, onAbort } from '../../runtime/on-abort.ts'
import { Backoff } from '../../runtime/backoff.ts'
import { sleep } from '../../runtime/sleep.ts'

interface ApiCall<A extends ApiName> {
  readonly api: A
  readonly request: Apis[A]['request']
}

/** Undefined when no response arrived. The request may still have taken effect. */
type CallResult<A extends ApiName> = Outcome<Apis[A]['response']> | undefined

/** Returns the partition's leader in the current metadata image, if it has one. */
export type LeaderLookup = () => NodeId | undefined

export interface LeaderCallsDeps {
  readonly ports: Pick<Ports, 'clock' | 'entropy'>
  /** Notified after each new metadata image. */
  readonly published: Notifier
  /** Aborted when the broker stops. This ends all requests and retries. */
  readonly closing: AbortSignal
  /** Sends a request to a broker, which may be this one. */
  readonly send: <A extends ApiName>(
    to: NodeId,
    call: ApiCall<A>,
    options: RequestOptions,
  ) => PromiseLike<CallResult<A>>
}

interface RetryLimits {
  /** Default: no deadline. */
  readonly deadlineAtMs?: number
  readonly signal?: AbortSignal | undefined
}

/** The retry state of one operation. */
export interface Retries {
  /** Waits until the next attempt is due. Resolves to false if the operation has timed out or was aborted. */
  readonly backOff: () => Promise<boolean>
}

/** The first retry is early because producers wait for it: a coordinator usually loads within milliseconds. */
const backoffShape = { initialMs: 10, maxMs: 500 }

export class LeaderCalls {
  readonly #deps: LeaderCallsDeps

  constructor(deps: LeaderCallsDeps) {
    this.#deps = deps
  }

  /**
   * Sends an idempotent request until it succeeds or fails with a non-retriable code. At the deadline, returns the last
   * retriable error, or undefined if no leader responded. `newCall` runs once per attempt.
   */
  async call<A extends ApiName>(
    leader: LeaderLookup,
    newCall: () => ApiCall<A>,
    limits: { readonly deadlineAtMs: number; readonly attemptTimeoutMs?: number },
  ): Promise<CallResult<A>> {
    const { deadlineAtMs, attemptTimeoutMs = Infinity } = limits
    const retries = this.retries(leader, { deadlineAtMs })
    let last: CallResult<A>
    do {
      const leftMs = Math.ceil(deadlineAtMs - this.#deps.ports.clock.nowMs())
      if (leftMs <= 0) break
      const timeoutMs = Math.min(leftMs, attemptTimeoutMs)
      last = (await this.attempt(leader, newCall(), { timeoutMs })) ?? last
      if (last !== undefined && (last.ok || !isRetriable(last.code))) break
    } while (await retries.backOff())
    return last
  }

  /** Sends a request once. Resolves to undefined if there is no leader, it does not respond, or it is replaced first. */
  async attempt<A extends ApiName>(
    leader: LeaderLookup,
    call: ApiCall<A>,
    { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal?: AbortSignal },
  ): Promise<CallResult<A>> {
    const to = leader()
    if (to === undefined || this.#isAborted(signal)) return undefined
    const request = new AbortFlag()
    const response = this.#deps.send(to, call, { timeoutMs, signal: request })
    const result = await this.#unlessChanged(response, () => leader() !== to, signal)
    if (result !== 'abandoned') return result
    request.abort()
    return undefined
  }

  /**
   * Starts the retry state for a caller that inspects each response itself. Call it before the first attempt. When the
   * value of `leader` changes, the next attempt is due immediately and the backoff starts over.
   */
  retries(leader: () => NodeId | string | undefined, limits: RetryLimits): Retries {
    const { clock, entropy } = this.#deps.ports
    const { deadlineAtMs = Infinity, signal } = limits
    let backoff: Backoff | undefined
    let known = leader()
    const hasChanged = (): boolean => leader() !== known
    return {
      backOff: async () => {
        backoff ??= new Backoff(backoffShape, entropy)
        const delayMs = Math.min(backoff.nextMs(), deadlineAtMs - clock.nowMs())
        if (delayMs <= 0) return false
        const delay = new AbortController()
        await this.#unlessChanged(sleep(clock, delayMs, delay.signal), hasChanged, signal)
        delay.abort()
        if (hasChanged()) backoff.reset()
        known = leader()
        return !this.#isAborted(signal) && clock.nowMs() < deadlineAtMs
      },
    }
  }

  /** Settles like `work`, unless `hasChanged` holds for a metadata image first, or a signal aborts. */
  async #unlessChanged<T>(
    work: PromiseLike<T>,
    hasChanged: () => boolean,
    signal: AbortSignal | undefined,
  ): Promise<T | 'abandoned'> {
    const { published, closing } = this.#deps
    let check = (): void => undefined
    try {
      return await new Promise((resolve, reject) => {
        work.then(resolve, reject)
        check = () => {
          if (this.#isAborted(signal) || hasChanged()) resolve('abandoned')
          else published.once(check)
        }
        onAbort(closing, check)
        onAbort(signal, check)
        check()
      })
    } finally {
      published.off(check)
      offAbort(closing, check)
      offAbort(signal, check)
    }
  }

  #isAborted(signal: AbortSignal | undefined): boolean {
    return this.#deps.closing.aborted || signal?.aborted === true
  }
}
