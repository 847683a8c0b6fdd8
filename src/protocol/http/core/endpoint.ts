/** How an endpoint of the JSON API is declared, in `endpoints.ts` here and in that of each feature. */
import { described, flag, type Json, object, type Schema, text } from './json-schema.ts'
import { changeView, type ChangeView } from './views.ts'

export interface Endpoint {
  readonly summary: string
  /** The query parameters for GET, and the body for other methods. */
  readonly takes: Schema
  readonly gives: Schema
  /**
   * A `records` endpoint exposes record contents. A `change` endpoint mutates state, and previews the change with
   * `?dryRun=true`.
   */
  readonly kind: 'plain' | 'records' | 'change'
  /** Default: that of a route. */
  readonly bodyBytesMax?: number
}

export interface Row<T, G, K> {
  readonly summary: string
  readonly takes: Schema<T>
  readonly gives: Schema<G>
  readonly kind: K
}

export const emptyObject = object({})

/** The query parameters of every change. */
export const changeQuery = object(
  {},
  {
    dryRun: described('Previews the change without applying it.', flag),
    previewId: described(
      'From a dry run. Applies the change at most once, and only if its target is as that dry run found it.',
      text,
    ),
    repeat: described(
      'With previewId, after a lost response: returns the outcome of the earlier request, and applies nothing.',
      flag,
    ),
  },
)
export type ChangeQuery = Json<typeof changeQuery>

export function plainEndpoint<T, G>(
  summary: string,
  takes: Schema<T>,
  gives: Schema<G>,
): Row<T, G, 'plain'> {
  return { summary, takes, gives, kind: 'plain' }
}

export function recordsEndpoint<T, G>(
  summary: string,
  takes: Schema<T>,
  gives: Schema<G>,
): Row<T, G, 'records'> {
  return { summary, takes, gives, kind: 'records' }
}

export function changeEndpoint<T>(summary: string, takes: Schema<T>): Row<T, ChangeView, 'change'> {
  return { summary, takes, gives: changeView, kind: 'change' }
}
