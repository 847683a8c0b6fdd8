/** A hook that polls an API endpoint while its page is visible. */
import { signal } from '@preact/signals'
import { useEffect, useState } from 'preact/hooks'
import type { EndpointName, EndpointResponse } from '../protocol/http/core/endpoints.ts'
import { type ApiError, apiErrorOf, callApiPartial, type ApiRequest } from './api.ts'

/** After a transient failure, `error` is set and `value` keeps the last successful response. */
export interface QueryResult<T> {
  readonly value?: T | undefined
  /** When `value` was received. */
  readonly atMs?: number | undefined
  /** The brokers whose data is missing from `value`. */
  readonly unresponsiveBrokers?: readonly string[]
  readonly error?: ApiError
}

/** Counts the changes made from this page. Every query is refetched after each. */
export const changeCount = signal(0)
/** Counts how often the page became visible again. Polling stops while it is hidden. */
const visibleCount = signal(0)

document.addEventListener('visibilitychange', () => {
  if (!document.hidden) visibleCount.value += 1
})

/**
 * Fetches now, and again `everyMs` after each response; 0 fetches only once. A 403 stops the polling, because every
 * denial is written to the audit log.
 */
export function useQuery<E extends EndpointName>(
  endpoint: E,
  request: ApiRequest<E> = {},
  everyMs = 2000,
): QueryResult<EndpointResponse<E>> {
  const key = JSON.stringify([endpoint, request])
  const [state, setState] = useState<QueryResult<EndpointResponse<E>> & { readonly key: string }>({
    key,
  })
  useEffect(() => {
    const abort = new AbortController()
    let timer: number | undefined
    const update = (next: (before: typeof state) => typeof state, isLast = false): void => {
      if (abort.signal.aborted) return
      setState(next)
      if (everyMs > 0 && !isLast && !document.hidden) timer = setTimeout(poll, everyMs)
    }
    const poll = (): void => {
      callApiPartial(endpoint, { ...request, signal: abort.signal }).then(
        (part) => {
          update(() => ({ key, ...part, atMs: Date.now() }))
        },
        (cause: unknown) => {
          const error = apiErrorOf(cause)
          const isTransient = error.status === 0 || error.status >= 429
          update(
            (before) => ({ ...(isTransient && before.key === key && before), key, error }),
            error.status === 403,
          )
        },
      )
    }
    poll()
    return () => {
      abort.abort()
      clearTimeout(timer)
    }
  }, [key, changeCount.value, visibleCount.value])
  return state.key === key ? state : {}
}
