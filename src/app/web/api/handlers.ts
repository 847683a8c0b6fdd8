/**
 * The handler types for the endpoints in `protocol/http/core/endpoints.ts`. The compiler checks each handler against its
 * endpoint's declaration.
 */
import {
  type ChangeName,
  type EndpointName,
  type EndpointResponse,
  type EndpointRequest,
} from '../../../protocol/http/core/endpoints.ts'
import { type ChangeView } from '../../../protocol/http/core/views.ts'
import { type EncodedJson, type WebRequest } from '../../../protocol/http/routes.ts'
import { type ClusterAccess } from '../cluster-access.ts'

export interface EndpointCall<E extends EndpointName> {
  readonly access: ClusterAccess
  /** The path parameter, or an empty string if the path has none. */
  readonly name: string
  /** The query or body, already validated against the endpoint's schema. */
  readonly input: EndpointRequest<E>
  readonly request: WebRequest
  /** Lets a change skip a check that is slow, and that its `run` makes anyway. */
  readonly isDryRun: boolean
  /** Sets a response header of a read-only endpoint, for information that its JSON has no field for. */
  readonly setHeader: (name: string, value: string) => void
}

/** A change that has been validated as far as possible without applying it. */
export interface PlannedChange extends Omit<ChangeView, 'isDone' | 'previewId'> {
  /**
   * The identity and state that the summary rests on, as JSON. A confirmation is rejected if it differs from that of the
   * dry run, so it omits what changes all the time, such as an end offset. `run` passes an ID or epoch in it on to the
   * deciding broker, if the operation takes one.
   */
  readonly target: Readonly<Record<string, unknown>>
  /** Applies the change, and returns the results that are known only afterwards. */
  readonly run: () => Promise<Partial<ChangeView> | undefined>
}

export type Handlers = {
  readonly [E in EndpointName]: (
    call: EndpointCall<E>,
  ) => Promise<E extends ChangeName ? PlannedChange : EndpointResponse<E> | EncodedJson>
}

/** Adapts a change that has no result to report. */
export function withoutResult(work: () => Promise<unknown>): PlannedChange['run'] {
  return async () => {
    await work()
    return undefined
  }
}
