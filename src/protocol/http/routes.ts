/**
 * The types that define HTTP routes. A route family groups the routes of one protocol with its content type and error
 * format. `Context` is the object through which a route accesses the node on behalf of the caller.
 */
import { type RequestContext } from '../core/api/request-context.ts'
import { type WebRejection } from './core/admission.ts'

export type Method = 'GET' | 'HEAD' | 'POST' | 'PUT' | 'PATCH' | 'DELETE'

/** The client on whose behalf a request runs. */
export type WebCaller = Pick<RequestContext, 'principal' | 'clientId' | 'peer'>

/** A request that has passed the access checks. */
export interface WebRequest {
  /** The decoded path parameters. */
  readonly params: Readonly<Record<string, string>>
  readonly query: URLSearchParams
  /** Returns a header by its lower-case name, or '' if it is absent. */
  readonly header: (name: string) => string
  readonly body: Uint8Array
  /**
   * Parses the body as JSON regardless of its content type. Returns undefined for an empty body, and throws `HttpError`
   * (400) for invalid JSON.
   */
  readonly json: () => unknown
  /** The limit of `json` on array elements and object members, for a route that parses the body elsewhere. */
  readonly itemCountMax: number
  readonly caller: WebCaller
  /** The credentials with which the request was admitted, in the form of an `Authorization` header. */
  readonly authorization: string
  /** Whether the caller's user has been removed, or its password changed, since. */
  readonly isRevoked?: (() => boolean) | undefined
  /** Aborted when the client disconnects or the port closes. */
  readonly signal: AbortSignal
}

/** JSON that is already UTF-8. As the `json` of a response or an event, it is sent unchanged. */
export class EncodedJson {
  readonly pieces: readonly Uint8Array[]

  constructor(pieces: readonly Uint8Array[]) {
    this.pieces = pieces
  }
}

/** One server-sent event. */
export interface WebEvent {
  readonly event: string
  readonly json: unknown
  /** A client that reconnects sends the last ID it received as `Last-Event-ID`. */
  readonly id?: string
}

/** The result of a route. The default status is 200. */
export type WebResponse = {
  readonly status?: number
  readonly headers?: Readonly<Record<string, string>>
} & (
  | { readonly json: unknown }
  /** Sent unchanged. `type` defaults to the content type of the route family. */
  | { readonly bytes: Uint8Array | string; readonly type?: string }
  /** A body that is too large to hold in memory. */
  | { readonly stream: AsyncIterable<Uint8Array | string> }
  /**
   * Sends server-sent events until it returns. `send` resolves when the client is ready for more. The function must
   * stop when the request's signal aborts.
   */
  | { readonly events: (send: (event: WebEvent) => Promise<void>) => Promise<void> }
)

export interface Route<Context> {
  readonly method: Method
  /**
   * The full path, with parameters in braces: `/subjects/{subject}/versions`. The first matching route handles the
   * request.
   */
  readonly path: string
  /** Default: 1 MiB. A larger body is rejected with 413. */
  readonly bodyBytesMax?: number
  /** May throw `HttpError`. */
  readonly handle: (request: WebRequest, context: Context) => Promise<WebResponse>
}

export interface RouteFamily<Context> {
  /**
   * The clients that may use these routes:
   * - `near`: clients on this host, and clients with the key that the node printed.
   * - `all`: remote clients too.
   * - `page`: any client, without authentication. For static files that reveal nothing about the cluster.
   * - `local`: only local clients, which must also authenticate if the cluster requires it.
   *
   * If the cluster requires authentication, both `near` and `all` require it instead of the rules above.
   */
  readonly audience: 'local' | 'near' | 'all' | 'page'
  /** The content type of JSON responses and errors. */
  readonly contentType: string
  /**
   * Builds the JSON body of an error, including the errors that `WebServer` generates itself: 400, 401, 403, 404, 405,
   * 413, 429, 500, 503.
   */
  readonly errorBody: (rejection: WebRejection, path: string) => unknown
  /** A route that also takes credentials in its body, as an OAuth token endpoint does. */
  readonly login?: {
    readonly path: string
    /** Converts the body's credentials to an `Authorization` header. Returns undefined if it has none. */
    readonly authorizationOf: (body: Uint8Array) => string | undefined
  }
  readonly routes: readonly Route<Context>[]
}

/** A route throws this to send an error response. */
export class HttpError extends Error implements WebRejection {
  override readonly name = 'HttpError'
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

  static denial({ status, code, message }: WebRejection): HttpError {
    return new HttpError(status, code, message, true)
  }
}
