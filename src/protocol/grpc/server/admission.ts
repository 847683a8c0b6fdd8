/**
 * Admission control for gRPC requests: a request is decoded only if it is within the item limit and the node's item
 * budget has capacity. Every method whose request contains lists is decoded here, after grpc-js has delivered the
 * bytes.
 */
import { type Outcome, reject } from '../../core/api/error-code.ts'
import { TooManyItemsError } from '../../core/api/request-limits.ts'
import type { ConnectionItems, ItemBudget } from '../../listener/item-budget.ts'
import { malformedMessage } from '../codec/frame.ts'
import type { CountItems } from './request-items.ts'

export interface RequestDecoder<T> {
  readonly countItems: CountItems
  readonly readRequest: (bytes: Buffer) => T
  /**
   * Inter-node requests count against the budget but are never throttled, because client load must not stop
   * replication.
   */
  readonly isInternal?: boolean
}

export interface AdmittedRequest<T> {
  readonly request: T
  /** Call once, when the request is no longer in memory. */
  readonly release: () => void
}

const throttled = reject(
  'THROTTLED',
  'The node is busy with other large requests: retry, or send a smaller request.',
)

export function admitRequest<T>(
  budget: ItemBudget,
  connection: ConnectionItems,
  decoder: RequestDecoder<T>,
  bytes: Buffer,
): Outcome<AdmittedRequest<T>> {
  try {
    const count = decoder.countItems(bytes, budget.requestCountMax)
    if (decoder.isInternal !== true && count > budget.available(connection)) return throttled
    const request = decoder.readRequest(bytes)
    return { ok: true, value: { request, release: budget.take(connection, count) } }
  } catch (cause) {
    const what = cause instanceof TooManyItemsError ? 'Request too large' : 'Not a request'
    return reject('INVALID_REQUEST', `${what}: ${malformedMessage(cause)}.`)
  }
}

/** The deserializer to register with grpc-js for a method that decodes with `admitRequest`. */
export function undecoded(bytes: Buffer): Buffer {
  return bytes
}
