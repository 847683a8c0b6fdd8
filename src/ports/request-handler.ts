/** The server side of every API: a single function that each listener calls with the requests that it receives. */
import { type ApiName, type Apis } from '../protocol/core/api/apis.ts'
import { type Outcome } from '../protocol/core/api/error-code.ts'
import { type RequestContext } from '../protocol/core/api/request-context.ts'

/**
 * Handles a request. Calls follow the arrival order of each stream, and the code before the first `await` runs in that
 * order, which keeps a partition's appends ordered. Expected errors are returned as values. A rejected promise is a
 * fault of this node, and the peer sees UNKNOWN_SERVER_ERROR.
 *
 * Produce requests and follower fetches return a `PendingResponse`. A wrapper that does not need the outcome returns it
 * unchanged.
 */
export interface RequestHandler {
  readonly handle: <A extends ApiName>(
    api: A,
    request: Apis[A]['request'],
    context: RequestContext,
  ) => PromiseLike<Outcome<Apis[A]['response']>>
}
