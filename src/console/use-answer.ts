/** Keeps the answer of an endpoint fresh while its page is looked at. */
import { signal } from '@preact/signals'
import { useEffect, useState } from 'preact/hooks'
import type { EndpointName, Gives } from '../core/web/endpoints.ts'
import { type ApiError, apiErrorOf, askForPart, type Question } from './api.ts'

/** Both are there when an answer came, and a later one did not. */
export interface Answer<T> {
  readonly value?: T | undefined
  /** When the value came. */
  readonly atMs?: number | undefined
  /** The brokers whose part the value lacks. */
  readonly unheardBrokers?: readonly string[]
  readonly error?: ApiError
}

/** Changes that were made in this page. Everything is asked again after each. */
export const changeCount = signal(0)
/** Times that the page came back into sight: while it is hidden, nothing is asked. */
const returnCount = signal(0)

document.addEventListener('visibilitychange', () => {
  if (!document.hidden) returnCount.value += 1
})

/** Asks now, and again `everyMs` after each answer; 0: only once. A missing right ends the asking: each refusal is a line in the audit. */
export function useAnswer<E extends EndpointName>(
  endpoint: E,
  question: Question<E> = {},
  everyMs = 2000,
): Answer<Gives<E>> {
  const key = JSON.stringify([endpoint, question])
  const [known, setKnown] = useState<Answer<Gives<E>> & { readonly key: string }>({ key })
  useEffect(() => {
    const abort = new AbortController()
    let timer: number | undefined
    const learn = (next: (before: typeof known) => typeof known, isLast = false): void => {
      if (abort.signal.aborted) return
      setKnown(next)
      if (everyMs > 0 && !isLast && !document.hidden) timer = setTimeout(look, everyMs)
    }
    const look = (): void => {
      askForPart(endpoint, { ...question, signal: abort.signal }).then(
        (part) => {
          learn(() => ({ key, ...part, atMs: Date.now() }))
        },
        (cause: unknown) => {
          const error = apiErrorOf(cause)
          const isPassing = error.status === 0 || error.status >= 429
          learn(
            (before) => ({ ...(isPassing && before.key === key && before), key, error }),
            error.status === 403,
          )
        },
      )
    }
    look()
    return () => {
      abort.abort()
      clearTimeout(timer)
    }
  }, [key, changeCount.value, returnCount.value])
  return known.key === key ? known : {}
}
