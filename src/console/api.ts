/**
 * The console's client for the JSON API of the node that served it. URLs are relative, so the console works under any
 * path prefix of a proxy.
 */
import { signal } from '@preact/signals'
import type {
  EndpointName,
  EndpointResponse,
  EndpointRequest,
} from '../protocol/http/core/endpoints.ts'
import type { NodeView } from '../protocol/http/core/views.ts'

export class ApiError extends Error {
  readonly code: string
  /** The HTTP status, or 0 if the node did not respond. */
  readonly status: number

  constructor(status: number, code: string, message: string) {
    super(message)
    this.status = status
    this.code = code
  }
}

export interface ApiRequest<E extends EndpointName> {
  /** The endpoint's path parameter. */
  readonly name?: string
  readonly input?: EndpointRequest<E>
  readonly dryRun?: boolean
  readonly signal?: AbortSignal
  /** An `Authorization` header to use instead of the session token. */
  readonly authorization?: string
}

/** Information about the node and the caller. Undefined until the caller is admitted. */
export const node = signal<NodeView | undefined>(undefined)
/** Why the node denies access. While it is set, the login page is shown. */
export const accessError = signal<ApiError | undefined>(undefined)
/** Set while the node does not respond, with the time of its last response. */
export const nodeError = signal<{ readonly lastSeenAtMs: number } | undefined>(undefined)

const tokenKey = `session ${location.pathname}`
const accessErrorCodes = ['KEY_REQUIRED', 'TLS_REQUIRED', 'CERTIFICATE_REQUIRED']

export async function callApi<E extends EndpointName>(
  endpoint: E,
  request: ApiRequest<E> = {},
): Promise<EndpointResponse<E>> {
  return (await callApiPartial(endpoint, request)).value
}

/** Like `callApi`, but also returns the IDs of the brokers whose data is missing from the response. */
export async function callApiPartial<E extends EndpointName>(
  endpoint: E,
  request: ApiRequest<E>,
): Promise<{
  readonly value: EndpointResponse<E>
  readonly unresponsiveBrokers: readonly string[]
}> {
  const response = await send(endpoint, request)
  const unresponsiveBrokers = response.headers.get('sluice-unresponsive-brokers')?.split(',') ?? []
  return { value: (await response.json()) as EndpointResponse<E>, unresponsiveBrokers }
}

/**
 * Calls `onEvent` for each server-sent event until the stream ends. `EventSource` cannot send an `Authorization`
 * header.
 */
export async function streamEvents<E extends EndpointName>(
  endpoint: E,
  request: ApiRequest<E>,
  onEvent: (event: string, json: unknown, id: string | undefined) => void,
): Promise<void> {
  const reader = (await send(endpoint, request)).body
    ?.pipeThrough(new TextDecoderStream())
    .getReader()
  let rest = ''
  for (let read = await reader?.read(); read?.done === false; read = await reader?.read()) {
    const blocks = (rest + read.value).split('\n\n')
    rest = blocks.pop() ?? ''
    for (const block of blocks) {
      const [, event, id, data = ''] =
        /^event: (\w+)\n(?:id: ([^\n]*)\n)?data: ([^]*)$/.exec(block) ?? []
      if (event === 'error') throw errorOf(500, JSON.parse(data))
      if (event !== undefined) onEvent(event, JSON.parse(data), id)
    }
  }
}

/** Logs in with credentials or a one-time key, or resumes this browser's session. Rejects with `ApiError`. */
export async function logIn(authorization?: string): Promise<void> {
  if (authorization !== undefined)
    localStorage.setItem(tokenKey, (await callApi('POST /session', { authorization })).token)
  node.value = await callApi('GET /node')
  accessError.value = undefined
}

export async function logOut(): Promise<void> {
  await callApi('DELETE /session').catch(() => undefined)
  localStorage.removeItem(tokenKey)
  location.reload()
}

export function apiErrorOf(cause: unknown): ApiError {
  return cause instanceof ApiError
    ? cause
    : new ApiError(
        0,
        'NO_ANSWER',
        'The node is not responding. It may be down or unreachable. Open the console on another broker.',
      )
}

async function send<E extends EndpointName>(
  endpoint: E,
  request: ApiRequest<E>,
): Promise<Response> {
  const { name = '', input: requested = {}, dryRun = false } = request
  const [method = '', path = ''] = endpoint.split(' ')
  const parameters = method === 'GET' ? Object.entries(requested) : dryRun ? [['dryRun', true]] : []
  const query = new URLSearchParams(parameters.map((pair) => pair.map(String)))
  const filledPath = path.replace(/\{(\w+)\}/, (_, parameter: string) => {
    if (/^\w[\w.-]*$/.test(name)) return name
    // A browser or proxy may normalize any other name in a path, such as `..` or one with a slash.
    query.set(`path.${parameter}`, name)
    return name === '' ? '' : '-'
  })
  const token = localStorage.getItem(tokenKey)
  const authorization = request.authorization ?? (token === null ? undefined : `Session ${token}`)
  const response = await fetch(`api/v1${filledPath}?${query}`, {
    method,
    headers: {
      'x-requested-with': 'console',
      'content-type': 'application/json',
      ...(authorization !== undefined && { authorization }),
    },
    signal: request.signal ?? null,
    ...(method !== 'GET' && { body: JSON.stringify(requested) }),
  })
  if (response.ok) return response
  const error = errorOf(response.status, await response.json().catch(() => undefined))
  if (response.status === 401 || accessErrorCodes.includes(error.code)) accessError.value = error
  throw error
}

function errorOf(status: number, body: unknown): ApiError {
  const { error } = (body ?? {}) as {
    readonly error?: { readonly code: string; readonly message: string }
  }
  // A proxy reports a node that is down with one of these statuses and its own page.
  if (error === undefined && [502, 504].includes(status)) return apiErrorOf(undefined)
  return new ApiError(
    status,
    error?.code ?? 'NOT_READY',
    error?.message ?? `The node returned status ${status}. It may still be starting.`,
  )
}
