/**
 * The words of what the HTTP port serves: a route is a row, and a family is the rows of one protocol with its content type and its
 * errors. `Reach` is what the program gives a route to do its work with, on behalf of the caller.
 */
import { type RequestContext } from '../../core/api/request-context.ts'
import { type WebRefusal } from '../../core/web/admission.ts'

export type Method = 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'

/** On whose behalf a request is made. */
export type WebCaller = Pick<RequestContext, 'principal' | 'clientId' | 'peer'>

/** One request that was let in. */
export interface WebRequest {
  /** The decoded values of the names in the route's path. */
  readonly params: Readonly<Record<string, string>>
  readonly query: URLSearchParams
  /** A header by its name in small letters; '' when absent. */
  readonly header: (name: string) => string
  readonly body: Uint8Array
  /** The body as JSON, whatever its content type; undefined when it is empty. Throws `HttpRefusal` (400) for other text. */
  readonly json: () => unknown
  readonly caller: WebCaller
  /** Aborted when the caller has gone, or the port closes. */
  readonly signal: AbortSignal
}

/** One server-sent event. */
export interface WebEvent {
  readonly event: string
  readonly json: unknown
  /** A caller that connects again gives the last one as `Last-Event-ID`. */
  readonly id?: string
}

/** The status is 200 unless it says another. */
export type WebAnswer = {
  readonly status?: number
  readonly headers?: Readonly<Record<string, string>>
} & (
  | { readonly json: unknown }
  /** Sent as they are; without `type`, under the family's. */
  | { readonly bytes: Uint8Array | string; readonly type?: string }
  /** A body that is too large to hold in memory. */
  | { readonly stream: AsyncIterable<Uint8Array | string> }
  /** Sends events until it returns. `send` resolves when the caller keeps up; the request's signal says when to stop. */
  | { readonly events: (send: (event: WebEvent) => Promise<void>) => Promise<void> }
)

export interface Route<Reach> {
  readonly method: Method
  /** The whole path, with names in braces: `/subjects/{subject}/versions`. The first row that matches answers. */
  readonly path: string
  /** Default: 1 MiB. A larger body is refused with 413. */
  readonly bodyBytesMax?: number
  /** May throw `HttpRefusal`. */
  readonly answer: (request: WebRequest, reach: Reach) => Promise<WebAnswer>
}

export interface RouteFamily<Reach> {
  /**
   * Who is answered on a cluster without logins: `near`, callers on this machine and those with the printed key; `all`, other machines too.
   * With logins, both ask for one. `page`: files that tell nothing of the cluster, for everybody and without a login.
   * `local`: only local callers, who must also authenticate if the cluster requires it.
   */
  readonly audience: 'local' | 'near' | 'all' | 'page'
  /** The content type of JSON answers and of errors. */
  readonly contentType: string
  /** The JSON of an error, also of those that the door gives by itself: 400, 401, 403, 404, 405, 413, 429, 500, 503. */
  readonly errorBody: (refusal: WebRefusal) => unknown
  readonly routes: readonly Route<Reach>[]
}

/** Thrown by a route for an answer that is no success. */
export class HttpRefusal extends Error implements WebRefusal {
  override readonly name = 'HttpRefusal'
  readonly status: number
  readonly code: string
  /** Access was denied without a guard being involved, so the HTTP port has to write the audit record. */
  readonly isDenial: boolean

  constructor(status: number, code: string, message: string, isDenial = false) {
    super(message)
    this.status = status
    this.code = code
    this.isDenial = isDenial
  }

  static denial({ status, code, message }: WebRefusal): HttpRefusal {
    return new HttpRefusal(status, code, message, true)
  }
}
