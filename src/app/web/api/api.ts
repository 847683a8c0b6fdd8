/**
 * The JSON API under `/api/v1`, with one route per entry in the endpoint table. Readiness, input validation,
 * `http.records.enable` and `http.changes.enable` are enforced here, so that no handler can forget them.
 */
import {
  type EndpointName,
  endpoints,
  type CoreEndpointName,
} from '../../../protocol/http/core/endpoints.ts'
import { changeQuery, type Endpoint } from '../../../protocol/http/core/endpoint.ts'
import { object, queryObject, type Schema } from '../../../protocol/http/core/json-schema.ts'
import { validated } from '../../../protocol/http/request-body.ts'
import {
  HttpError,
  type Method,
  type RouteFamily,
  type WebResponse,
  type WebRequest,
} from '../../../protocol/http/routes.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { followRecords } from '../records/topic-tail.ts'
import { accessHandlers } from './access.ts'
import { clusterHandlers } from './cluster.ts'
import { handleChange } from './confirmations.ts'
import { groupHandlers } from './groups.ts'
import { type EndpointCall, type Handlers, type PlannedChange } from './handlers.ts'
import { operatorHandlers } from './operator.ts'
import { topicHandlers } from './topics.ts'
import { present } from '../../../base/assert.ts'
import { webFeatures } from '../../../features/web.ts'

const coreHandlers: Pick<Handlers, CoreEndpointName> = {
  ...clusterHandlers,
  ...operatorHandlers,
  ...topicHandlers,
  ...groupHandlers,
  ...accessHandlers,
}
let allHandlers: Promise<Partial<Handlers>> | undefined

/** The only endpoints that a starting broker serves. They do not depend on its metadata. */
const servedWhileStarting: ReadonlySet<EndpointName> = new Set([
  'GET /openapi.json',
  'GET /node',
  'POST /session',
  'DELETE /session',
  'GET /quorum',
])
/** The handlers of these endpoints parse and validate their bodies in a thread, and get no `input`. */
const parsedByHandler: ReadonlySet<EndpointName> = new Set(['POST /topics/{topic}/records'])
type Fields = Schema<Readonly<Record<string, unknown>>>

export const api: RouteFamily<ClusterAccess> = {
  audience: 'near',
  contentType: 'application/json',
  errorBody: ({ status, code, message }) => ({
    error: { code, message, isRetriable: [429, 503, 504].includes(status) },
  }),
  routes: (Object.keys(endpoints) as EndpointName[]).map((name) => {
    const [method, path] = name.split(' ') as [Method, string]
    const { bodyBytesMax }: Endpoint = endpoints[name]
    return {
      method,
      path: `/api/v1${path}`,
      ...(bodyBytesMax !== undefined && { bodyBytesMax }),
      handle: async (request, access) => handle(name, request, access),
    }
  }),
}

async function handle(
  endpoint: EndpointName,
  request: WebRequest,
  access: ClusterAccess,
): Promise<WebResponse> {
  const { takes, kind }: Endpoint = endpoints[endpoint]
  const { settings, node } = access.shared.started
  if (access.shared.listen.isStarting?.() === true && !servedWhileStarting.has(endpoint))
    throw new HttpError(503, 'NOT_READY', `This broker is starting. ${node.whyNotReady()}`)
  if (kind === 'records' && !settings['http.records.enable'])
    throw HttpError.denial({
      status: 403,
      code: 'RECORDS_HIDDEN',
      message: 'Reading records over HTTP is disabled on this node: http.records.enable is false.',
    })
  if (kind === 'change' && !access.allowsChanges)
    throw HttpError.denial({
      status: 403,
      code: 'CHANGES_FORBIDDEN',
      message: 'Changes over HTTP are disabled on this node: http.changes.enable is false.',
    })
  const isGet = endpoint.startsWith('GET')
  const querySchema = isGet ? takes : kind === 'change' ? changeQuery : object({})
  // Validate the query strictly: a misspelt dryRun must not apply the change.
  const query = validated(querySchema as Fields, queryObject(querySchema, request.query), 'query')
  const isParsed = !isGet && !parsedByHandler.has(endpoint)
  const requested = isParsed ? validated(takes as Fields, request.json() ?? {}, 'body') : query
  const [name = ''] = Object.values(request.params)
  if (requested['follow'] === true && kind === 'records')
    return followRecords(access, name, requested, request)
  allHandlers ??= loadHandlers()
  const handler: (call: never) => Promise<unknown> = present(
    (await allHandlers)[endpoint],
    `a handler for ${endpoint}`,
  )
  const headers: Record<string, string> = {}
  const setHeader = (header: string, value: string): void => {
    headers[header] = value
  }
  const call: EndpointCall<EndpointName> = {
    access,
    name,
    input: requested,
    request,
    isDryRun: query['dryRun'] === true,
    setHeader,
  }
  if (kind === 'change') {
    const plan = async (own: ClusterAccess): Promise<PlannedChange> =>
      (await handler({ ...call, access: own } as never)) as PlannedChange
    const input = isParsed ? requested : undefined
    const subject = [endpoint, name] as const
    return { json: await handleChange(access, { subject, input, request, plan }, query) }
  }
  const result = await handler(call as never)
  if (access.statusAgeMs !== undefined)
    setHeader('sluice-status-age-ms', String(access.statusAgeMs))
  return { json: result, headers }
}

async function loadHandlers(): Promise<Partial<Handlers>> {
  const loaded = await Promise.all(webFeatures.map(async (feature) => feature.loadHandlers()))
  return loaded.reduce((all, handlers) => ({ ...all, ...handlers }), coreHandlers)
}
