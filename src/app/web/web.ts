/** Assembles a node's web server from `protocol/http` and the route families, and maps SDK errors to HTTP statuses. */
import { type IncomingMessage, type ServerResponse } from 'node:http'
import { type WebRejection } from '../../protocol/http/core/admission.ts'
import { itemLimitsOf } from '../../config/memory-plan.ts'
import { ItemBudget } from '../../protocol/listener/item-budget.ts'
import { memoryLimits } from '../../host/system/memory/memory-limits.ts'
import { WebServer } from '../../protocol/http/web-server.ts'
import { WebAuthenticator } from '../../protocol/http/web-authenticator.ts'
import { SluiceError } from '../../client/errors.ts'
import { CommandError, describeFailure } from '../operations/failure.ts'
import { httpProtection } from '../server/http-protection.ts'
import { type SystemNode } from '../server/system-node.ts'
import { WebContext, ClusterAccess } from './cluster-access.ts'
import { StatusPoller } from './status/status-poller.ts'
import { webFeatures } from '../../features/web.ts'
import { hooksOf, type FamilyRow } from './web-feature.ts'
import { type RouteFamily } from '../../protocol/http/routes.ts'

export interface Web {
  readonly handle: (request: IncomingMessage, response: ServerResponse) => Promise<void>
  readonly close: () => Promise<void>
}

interface WebOptions extends Pick<WebContext, 'secretInHeap' | 'scrape'> {
  readonly takeKey: (key: string) => boolean
}

/** The top-level routing table of the HTTP port. Each route family is loaded by the first request for one of its paths. */
export const families: readonly FamilyRow[] = [
  { roots: ['api'], load: async () => (await import('./api/api.ts')).api },
  { roots: ['metrics'], load: async () => (await import('./metrics.ts')).metricsRoutes },
  {
    roots: ['debug'],
    load: async () => (await import('../../protocol/http/debug.ts')).debugRoutes,
  },
  ...webFeatures.flatMap((feature) => feature.families ?? []),
]

export function openWeb(started: SystemNode, { takeKey: consumeKey, ...ofPort }: WebOptions): Web {
  const { clock, telemetry } = started.ports
  const protection = httpProtection(started)
  const authenticator = new WebAuthenticator({
    clock,
    authenticator: protection.authenticator,
    consumeKey,
  })
  const shared = new WebContext(started, {
    authenticator,
    rules: protection.rules,
    hooks: hooksOf(webFeatures),
    ...ofPort,
  })
  if (shared.listen.topics !== undefined) shared.service(StatusPoller)
  const server = new WebServer({
    rules: protection.rules,
    authenticator,
    telemetry,
    bodyBudget: new ItemBudget(clock, itemLimitsOf(memoryLimits().heapBytes)),
    familyOf,
    contextOf: (request) => new ClusterAccess(shared, request),
    rejectionOf,
    onDenied: shared.listen.onHttpDenied,
  })
  return {
    handle: async (request, response) => server.handle(request, response),
    close: async () => shared.close(),
  }
}

/** HTTP statuses by error code. The first match wins. */
const statuses: readonly (readonly [RegExp, number])[] = [
  [/AUTHORIZATION_FAILED$|^POLICY_VIOLATION$|^TOPIC_DELETION_DISABLED$/, 403],
  [/^UNKNOWN_TOPIC|NOT_FOUND$|EVICTED$|NOT_REGISTERED$/, 404],
  [/ALREADY_EXISTS$|^NON_EMPTY_GROUP$|^GROUP_SUBSCRIBED|^SECURITY_DISABLED$/, 409],
  [/TOO_LARGE$/, 413],
  [/^THROTTL/, 429],
  [/^UNKNOWN_SERVER_ERROR$/, 500],
  [/TIMED_OUT$/, 504],
]

function rejectionOf(cause: unknown): WebRejection | undefined {
  if (cause instanceof CommandError)
    return { status: 400, code: 'INVALID_ARGUMENT', message: cause.message }
  if (!(cause instanceof SluiceError)) return undefined
  const { code, message, isRetriable } = describeFailure(cause)
  const status = statuses.find(([codes]) => codes.test(code))?.[1] ?? (isRetriable ? 503 : 400)
  return { status, code, message }
}

/** Any other path goes to the console's family, which serves `/` and returns 404 for unknown paths. */
async function familyOf(path: string): Promise<RouteFamily<ClusterAccess>> {
  const root = path.split('/')[1] ?? ''
  const row = families.find(({ roots }) => roots.includes(root))
  return row === undefined ? (await import('./pages.ts')).pages : row.load()
}
