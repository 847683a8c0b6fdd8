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
  /** The node may have handled the request, but its response did not arrive. */
  readonly isResponseLost: boolean

  constructor(status: number, code: string, message: string, isResponseLost = status === 0) {
    super(message)
    this.isResponseLost = isResponseLost
    this.status = status
    this.code = code
  }

  /** Whether the same request may succeed later. */
  get isTransient(): boolean {
    return this.status === 0 || this.status >= 429
  }
}

export interface ApiRequest<E extends EndpointName> {
  /** The endpoint's path parameter. */
  readonly name?: string
  readonly input?: EndpointRequest<E>
  readonly dryRun?: boolean
  /** The dry run that a change confirms. `repeat` requests the outcome of an earlier confirmation. */
  readonly confirms?: { readonly previewId: string; readonly repeat: boolean }
  readonly signal?: AbortSignal
  /** The longest wait for the response, or for the next event of a stream. Default: 30 s, or 5 min for a change. */
  readonly timeoutMs?: number
  /** An `Authorization` header to use instead of the session token. */
  readonly authorization?: string
}

/** Information about the node and the caller. Undefined until the caller is admitted. */
export const node = signal<NodeView | undefined>(undefined)
/** Why the node denies access. While it is set, the login page is shown. */
export const accessError = signal<ApiError | undefined>(undefined)
/** True while the node does not respond. */
export const isNodeDown = signal(false)

const tokenKey = `session ${location.pathname}`
const accessErrorCodes = ['KEY_REQUIRED', 'TLS_REQUIRED', 'CERTIFICATE_REQUIRED']

export async function callApi<E extends EndpointName>(
  endpoint: E,
  request: ApiRequest<E> = {},
): Promise<EndpointResponse<E>> {
  return (await callApiPartial(endpoint, request)).value
}

/** Like `callApi`, but also returns the age of the data, and the IDs of the brokers whose data is missing from it. */
export async function callApiPartial<E extends EndpointName>(
  endpoint: E,
  request: ApiRequest<E>,
): Promise<{
  readonly value: EndpointResponse<E>
  readonly ageMs: number
  readonly unresponsiveBrokers: readonly string[]
}> {
  // A change may take long, and giving up on it leaves its outcome unknown.
  const isChange = request.dryRun !== true && !/^GET |\/(search|session)$/.test(endpoint)
  return withTimeout({ ...(isChange && { timeoutMs: 300_000 }), ...request }, async (timed) => {
    const response = await send(endpoint, timed)
    return {
      value: (await response.json()) as EndpointResponse<E>,
      ageMs: Number(response.headers.get('sluice-status-age-ms')),
      unresponsiveBrokers: response.headers.get('sluice-unresponsive-brokers')?.split(',') ?? [],
    }
  })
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
  return withTimeout(request, async (timed, restartTimer) => {
    const { body } = await send(endpoint, timed)
    const reader = body?.pipeThrough(new TextDecoderStream()).getReader()
    let rest = ''
    for (let read = await reader?.read(); read?.done === false; read = await reader?.read()) {
      restartTimer()
      const blocks = (rest + read.value).split('\n\n')
      rest = blocks.pop() ?? ''
      for (const block of blocks) {
        const [, event, id, data = ''] =
          /^event: (\w+)\n(?:id: ([^\n]*)\n)?data: ([^]*)$/.exec(block) ?? []
        if (event === 'error') throw streamErrorOf(JSON.parse(data))
        if (event !== undefined) onEvent(event, JSON.parse(data), id)
      }
    }
  })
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

/** Aborts the request after its `timeoutMs`, because a node that hangs keeps its connections open. */
async function withTimeout<E extends EndpointName, T>(
  request: ApiRequest<E>,
  work: (timed: ApiRequest<E>, restartTimer: () => void) => Promise<T>,
): Promise<T> {
  const { timeoutMs = 30_000 } = request
  const timeout = new AbortController()
  let timer: number | undefined
  const restartTimer = (): void => {
    clearTimeout(timer)
    timer = setTimeout(() => {
      const message = `The node did not respond within ${timeoutMs / 1000} s.`
      timeout.abort(new ApiError(0, 'NO_ANSWER', message))
    }, timeoutMs)
  }
  restartTimer()
  const either = AbortSignal.any([timeout.signal, request.signal ?? timeout.signal])
  return work({ ...request, signal: either }, restartTimer).finally(() => {
    clearTimeout(timer)
  })
}

async function send<E extends EndpointName>(
  endpoint: E,
  request: ApiRequest<E>,
): Promise<Response> {
  const { name = '', input: requested = {}, dryRun = false, confirms = {} } = request
  const [method = '', path = ''] = endpoint.split(' ')
  const parameters = Object.entries(method === 'GET' ? requested : dryRun ? { dryRun } : confirms)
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
    status >= 500 && error?.code === undefined,
  )
}

/** An error event has no status of its own. */
function streamErrorOf(body: unknown): ApiError {
  const { error } = body as { readonly error?: { readonly isRetriable: boolean } }
  return errorOf(error?.isRetriable === true ? 503 : 400, body)
}
