/** The types of what answers the endpoints of `core/web/endpoints.ts`. The compiler holds each handler to its row. */
import {
  type ChangeName,
  type EndpointName,
  type Gives,
  type Takes,
} from '../../../core/web/endpoints.ts'
import { type ChangeView } from '../../../core/web/views.ts'
import { type WebRequest } from '../../../edge/http/routes.ts'
import { type Reach } from '../reach.ts'

export interface Call<E extends EndpointName> {
  readonly reach: Reach
  /** The value of the name in the path; '' where it has none. */
  readonly name: string
  /** Checked by the row's schema. */
  readonly asked: Takes<E>
  readonly request: WebRequest
  /** Adds a header to the answer of a question, for what its JSON has no place for. */
  readonly setHeader: (name: string, value: string) => void
}

/** A change that was checked as far as it can be without making it. */
export interface PlannedChange extends Omit<ChangeView, 'isDone'> {
  /** Makes it, and gives what only then is known. */
  readonly run: () => Promise<Partial<ChangeView> | undefined>
}

export type Handlers = {
  readonly [E in EndpointName]: (
    call: Call<E>,
  ) => Promise<E extends ChangeName ? PlannedChange : Gives<E>>
}

/** For changes of which nothing more is told. */
export function doing(work: () => Promise<unknown>): PlannedChange['run'] {
  return async () => {
    await work()
    return undefined
  }
}
