/**
 * Admits the requests that wait in the purgatory. While it has capacity, nothing is counted. Once it is full, further
 * requests draw on a reserve that principals share, so a user that has filled the purgatory does not block the others.
 * The broker's own writes are limited by their coordinators, and are always admitted.
 */
import { type FairShare } from '../../../base/fair-share.ts'
import { reject, type Outcome } from '../../../protocol/core/api/error-code.ts'
import { type FetchRequest } from '../../../protocol/core/api/fetch.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { type Purgatory } from '../../partitions/purgatory.ts'

type Kind = Parameters<Purgatory['hasCapacity']>[0]

export type PurgatoryReserve = Readonly<Record<Kind, FairShare>>

interface Deps {
  readonly purgatory: Purgatory
  readonly purgatoryReserve: PurgatoryReserve
}

type Handler<D, R, T> = (
  deps: D,
  request: R,
  context: RequestContext,
) => Outcome<T> | PromiseLike<Outcome<T>>

/** Wraps a handler whose request makes `countOf` entries. Beyond its principal's share, it is rejected. */
export function withReserve<D extends Deps, R, T>(
  kind: Kind,
  handler: Handler<D, R, T>,
  countOf: (request: R) => number,
): Handler<D, R, T> {
  return admitting(kind, handler, countOf, (_deps, _request, { principal }) =>
    reject(
      'THROTTLED',
      `too many requests of ${principal} are pending on this broker; nothing was changed`,
    ),
  )
}

/** Wraps the fetch handler. Beyond its principal's share, a fetch returns at once. */
export function fetchWithReserve<D extends Deps, T>(
  handler: Handler<D, FetchRequest, T>,
): Handler<D, FetchRequest, T> {
  const withoutWait: typeof handler = async (deps, request, context) =>
    handler(deps, { ...request, waitMsMax: 0 }, context)
  return admitting('look', handler, () => 1, withoutWait)
}

function admitting<D extends Deps, R, T>(
  kind: Kind,
  handler: Handler<D, R, T>,
  countOf: (request: R) => number,
  beyondShare: Handler<D, R, T>,
): Handler<D, R, T> {
  const fromReserve: typeof handler = async (deps, request, context) => {
    const reserve = deps.purgatoryReserve[kind]
    const count = countOf(request)
    if (!reserve.admits(context.principal, count)) return beyondShare(deps, request, context)
    reserve.take(context.principal, count)
    try {
      return await handler(deps, request, context)
    } finally {
      reserve.release(context.principal, count)
    }
  }
  return (deps, request, context) =>
    (deps.purgatory.hasCapacity(kind) ? handler : fromReserve)(deps, request, context)
}
