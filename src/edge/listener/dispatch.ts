/** Hands a request to the node's handler and turns whatever comes of it into an outcome. */
import type { ApiName, Apis } from '../../core/api/apis.ts'
import { type Outcome, type Refusal, refuse } from '../../core/api/error-code.ts'
import { Defect } from '../../base/assert.ts'
import type { Clock } from '../../engine/ports/clock.ts'
import type { Telemetry } from '../../engine/ports/telemetry.ts'
import type { ListenOptions } from '../../engine/ports/transport.ts'
import type { ItemBudget } from './item-budget.ts'
import type { RequestLife } from './request-life.ts'
import type { Strangers } from './strangers.ts'

/** The parts that every call of a listener uses, whichever door it comes through. */
export interface Service {
  readonly listen: ListenOptions
  readonly clock: Clock
  readonly telemetry: Telemetry
  readonly strangers: Strangers
  readonly itemBudget: ItemBudget
}

/** The refusal of an operation that this listener does not serve, or undefined. */
export function notServed(service: Service, api: ApiName): Outcome<never> | undefined {
  const { endpoint, apis } = service.listen
  if (apis.includes(api)) return undefined
  const sentence = `The listener ${endpoint.listener} at ${endpoint.host}:${endpoint.port} does not serve ${api}.`
  return refuse('INVALID_REQUEST', sentence)
}

/**
 * Calls the handler at once, and `answer` with its outcome. A fault of the handler is answered with
 * UNKNOWN_SERVER_ERROR and logged; a defect ends the process, as everywhere.
 */
export function dispatch<A extends ApiName>(
  service: Pick<Service, 'listen' | 'telemetry'>,
  call: { readonly api: A; readonly request: Apis[A]['request']; readonly life: RequestLife },
  answer: (outcome: Outcome<Apis[A]['response']>) => void,
): void {
  const { api, request, life } = call
  service.listen.handler.handle(api, request, life).then(answer, (cause: unknown) => {
    answer(failureOf(service, cause, { api, peer: life.peer }))
  })
}

/**
 * The refusal after a fault of this node, which is logged. A defect is thrown again outside of any promise,
 * where nobody catches it.
 */
export function failureOf(
  { listen, telemetry }: Pick<Service, 'listen' | 'telemetry'>,
  cause: unknown,
  asked: { readonly api: string; readonly peer: string },
): Refusal {
  if (cause instanceof Defect) {
    setImmediate(() => {
      throw cause
    })
  }
  telemetry.log('error', 'request-failed', { ...asked, cause })
  const what = cause instanceof Error ? cause.message : String(cause)
  return refuse('UNKNOWN_SERVER_ERROR', `Node ${listen.nodeId} failed: ${what}`)
}
