/**
 * Assigns producer IDs from blocks that the active controller allocates, like Kafka's ProducerIdManager. A block whose
 * response is lost is never used, so retrying is always safe. The rest of a block is discarded when the process exits.
 */
import {
  type AllocateProducerIdsRequest,
  transactionalProducerIdMin,
} from '../../protocol/core/api/producer-ids.ts'
import { reject, type Outcome } from '../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import { type Clock } from '../../ports/clock.ts'
import { TransportFault } from '../../ports/fault.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { type Notifier } from '../../runtime/notifier.ts'
import { RejectionMonitor } from '../../runtime/rejection-monitor.ts'
import { type NodeConnection } from './node-connection.ts'
import { type RegistrationState } from './registration-state.ts'

export interface ProducerIdManagerDeps {
  readonly clock: Clock
  readonly telemetry: Telemetry
  readonly connection: NodeConnection
  readonly registrationState: RegistrationState
  readonly brokerId: AllocateProducerIdsRequest['brokerId']
  readonly controllerChanged: Notifier
}

const retryMs = 100
const requestTimeoutMs = 2000

export class ProducerIdManager {
  readonly #deps: ProducerIdManagerDeps
  readonly #rejections: RejectionMonitor
  #next = 0
  #end = 0
  #pendingRequest: Promise<void> | undefined

  constructor(deps: ProducerIdManagerDeps) {
    this.#deps = deps
    this.#rejections = new RejectionMonitor(deps, 'allocate-producer-ids')
  }

  /** Returns an unused producer ID. */
  async take(context: Pick<RequestContext, 'deadlineAtMs' | 'signal'>): Promise<Outcome<number>> {
    const { clock, controllerChanged } = this.#deps
    for (;;) {
      if (this.#next < this.#end) return { ok: true, value: this.#next++ }
      const remainingMs = context.deadlineAtMs - clock.nowMs()
      if (remainingMs <= 0 || context.signal?.aborted === true)
        return reject('NOT_READY', 'timed out waiting for producer IDs from the controller')
      await this.#requestBlock()
      if (this.#next < this.#end) continue
      const timeout = { clock, ms: Math.min(retryMs, remainingMs) }
      await controllerChanged.wait({ timeout, ...(context.signal && { signal: context.signal }) })
    }
  }

  /** Returns an unused producer ID from the range that is reserved for transactional producers. */
  async takeForTransactions(context: RequestContext): Promise<Outcome<number>> {
    const taken = await this.take(context)
    return taken.ok ? { ok: true, value: transactionalProducerIdMin + taken.value } : taken
  }

  /** Concurrent callers share one request. */
  async #requestBlock(): Promise<void> {
    this.#pendingRequest ??= this.#sendRequest().finally(() => {
      this.#pendingRequest = undefined
    })
    await this.#pendingRequest
  }

  async #sendRequest(): Promise<void> {
    const { connection, registrationState, brokerId, telemetry } = this.#deps
    const brokerEpoch = registrationState.brokerEpoch()
    if (brokerEpoch === undefined) return
    try {
      const request = { brokerId, brokerEpoch }
      const options = { timeoutMs: requestTimeoutMs }
      const outcome = await connection.request('allocate-producer-ids', request, options)
      if (outcome.ok) {
        this.#next = outcome.value.firstProducerId
        this.#end = this.#next + outcome.value.producerIdCount
        this.#rejections.recordSuccess()
      } else this.#rejections.recordRejection(outcome)
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
      telemetry.log('debug', 'no-producer-ids', { cause })
    }
  }
}
