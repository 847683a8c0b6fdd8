/**
 * The routes below `/debug/`: a CPU profile and a heap snapshot, as files for Chrome's developer tools. They are for local callers only,
 * and are authenticated and authorized like every other route.
 */
import { Session } from 'node:inspector/promises'
import { setTimeout as pause } from 'node:timers/promises'
import { getHeapSnapshot } from 'node:v8'
import { HttpError, type RouteFamily, type WebResponse, type WebRequest } from './routes.ts'

/** The node's dependencies of the debug routes. */
export interface DebugContext {
  /** Rejects unless the caller has this permission on the cluster. */
  readonly requireOnCluster: (operation: 'alter') => Promise<void>
  /** The kind of secret that the heap may contain; undefined when it has none. */
  readonly secretInHeap: () => string | undefined
}

const secondsMax = 300

/** Only one profile or snapshot runs at a time, because two in one process would distort each other. */
let isBusy = false

export const debugRoutes: RouteFamily<DebugContext> = {
  audience: 'local',
  contentType: 'application/json',
  errorBody: ({ status, code, message }) => ({
    error: { code, message, isRetriable: status === 429 || status === 503 },
  }),
  routes: [
    { method: 'GET', path: '/debug/profile', handle: cpuProfile },
    { method: 'GET', path: '/debug/heap', handle: heapSnapshot },
  ],
}

async function cpuProfile(
  { query, signal }: WebRequest,
  context: DebugContext,
): Promise<WebResponse> {
  await context.requireOnCluster('alter')
  const seconds = query.get('seconds') ?? '10'
  if (!/^\d{1,3}$/.test(seconds) || Number(seconds) < 1 || Number(seconds) > secondsMax)
    throw new HttpError(
      400,
      'INVALID_ARGUMENT',
      `seconds must be an integer from 1 to ${secondsMax}.`,
    )
  occupyUntil(signal)
  const session = new Session()
  session.connect()
  try {
    await session.post('Profiler.enable')
    await session.post('Profiler.start')
    await pause(Number(seconds) * 1000, undefined, { signal })
    const { profile } = await session.post('Profiler.stop')
    return { json: profile, headers: fileHeaders('cpuprofile') }
  } finally {
    session.disconnect()
  }
}

/** Blocks the process while V8 walks its heap: a second or two for a few hundred MiB. */
async function heapSnapshot({ signal }: WebRequest, context: DebugContext): Promise<WebResponse> {
  await context.requireOnCluster('alter')
  // No `await` between this check and the snapshot: a secret could arrive in between.
  const secret = context.secretInHeap()
  if (secret !== undefined) {
    const message = `The heap of this node may contain ${secret}, so it is not served over HTTP. Start the node with NODE_OPTIONS=--heapsnapshot-signal=SIGUSR2 and send it that signal.`
    throw HttpError.denial({ status: 403, code: 'HEAP_HAS_SECRETS', message })
  }
  occupyUntil(signal)
  return { stream: getHeapSnapshot(), headers: fileHeaders('heapsnapshot') }
}

/**
 * Marks the routes as busy until the request's signal aborts, which happens when the response has been sent or the
 * client has disconnected.
 */
function occupyUntil(signal: AbortSignal): void {
  signal.throwIfAborted()
  if (isBusy)
    throw new HttpError(429, 'THROTTLED', 'Another profile is being taken: retry after it ends.')
  isBusy = true
  signal.addEventListener('abort', () => {
    isBusy = false
  })
}

function fileHeaders(extension: string): Readonly<Record<string, string>> {
  return { 'content-disposition': `attachment; filename="sluice-${process.pid}.${extension}"` }
}
