/**
 * A hook that polls an API endpoint while its page is visible. It also decides when a value is stale, and lists such
 * values for the layout, so that no page can show one as current.
 */
import { signal } from '@preact/signals'
import { useEffect, useState } from 'preact/hooks'
import type { EndpointName, EndpointResponse } from '../protocol/http/core/endpoints.ts'
import { ApiError, apiErrorOf, callApiPartial, type ApiRequest } from './api.ts'

/** If both `value` and `error` are set, the value is stale, and the error says why. */
export interface QueryResult<T> {
  readonly value?: T | undefined
  /** When `value` was current. */
  readonly atMs?: number | undefined
  /** The brokers whose data is missing from `value`. */
  readonly unresponsiveBrokers?: readonly string[]
  readonly error?: ApiError
}

/** Counts the changes made from this page. Every query is refetched after each. */
export const changeCount = signal(0)
/** The queries of the page whose values are stale. */
export const staleQueries = signal<readonly { readonly atMs: number; readonly reason: string }[]>(
  [],
)
/** Counts how often the page became visible again. Polling stops while it is hidden. */
const visibleCount = signal(0)

/** A value is stale once its refresh is this late. */
const lateMs = 5000
/** A page that was hidden has this long to refresh, so that it does not flash a warning. */
const lateMsMin = 1000
/** The node reuses the result of a slow cluster status poll. From this age on, that is stale too. */
const statusAgeMsMax = 15_000
const late = new ApiError(0, 'NO_ANSWER', 'The node is slow to respond.')
const oldStatus = new ApiError(503, 'OLD_STATUS', 'The node takes long to poll the cluster.')

document.addEventListener('visibilitychange', () => {
  if (!document.hidden) visibleCount.value += 1
})

/**
 * Fetches now, and again `everyMs` after each response. 0 fetches only once, which is for values that never change. A
 * 403 stops the polling, because every denial is written to the audit log.
 */
export function useQuery<E extends EndpointName>(
  endpoint: E,
  request: ApiRequest<E> = {},
  everyMs = 2000,
): QueryResult<EndpointResponse<E>> {
  const key = JSON.stringify([endpoint, request])
  const [state, setState] = useState<
    QueryResult<EndpointResponse<E>> & { readonly key: string; readonly dueAtMs?: number }
  >({ key })
  useEffect(() => {
    const abort = new AbortController()
    // It waits for the response, and then for the next poll.
    let timer: number | undefined
    const update = (next: (before: typeof state) => typeof state, isLast = false): void => {
      if (abort.signal.aborted) return
      clearTimeout(timer)
      setState(next)
      if (everyMs > 0 && !isLast && !document.hidden) timer = setTimeout(poll, everyMs)
    }
    const markLate = (): void => {
      setState((before) => (before.value === undefined ? before : { error: late, ...before }))
    }
    const poll = (dueAtMs = Date.now()): void => {
      timer = setTimeout(markLate, Math.max(lateMsMin, dueAtMs + lateMs - Date.now()))
      callApiPartial(endpoint, { ...request, signal: abort.signal }).then(
        ({ ageMs, ...part }) => {
          const times = { atMs: Date.now() - ageMs, dueAtMs: Date.now() + everyMs }
          update(() => ({
            key,
            ...part,
            ...times,
            ...(ageMs > statusAgeMsMax && { error: oldStatus }),
          }))
        },
        (cause: unknown) => {
          const error = apiErrorOf(cause)
          update(
            (before) => ({ ...(error.isTransient && before.key === key && before), key, error }),
            error.status === 403,
          )
        },
      )
    }
    poll(state.dueAtMs)
    return () => {
      abort.abort()
      clearTimeout(timer)
    }
  }, [key, changeCount.value, visibleCount.value])
  const result = state.key === key ? state : {}
  useStaleEntry(result)
  return result
}

/** Keeps the result in `staleQueries` while it is stale. */
function useStaleEntry({ atMs, error }: QueryResult<unknown>): void {
  useEffect(() => {
    if (atMs === undefined || error === undefined) return undefined
    const entry = { atMs, reason: error.message }
    staleQueries.value = [...staleQueries.value, entry]
    return () => {
      staleQueries.value = staleQueries.value.filter((other) => other !== entry)
    }
  }, [atMs, error?.message])
}
