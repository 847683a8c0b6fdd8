/**
 * The read-only part of Apache Iceberg's REST catalog API. It keeps no state: each request reads the warehouse, with the
 * caller's permissions. The catalog returns the locations of files, and clients read them with their own credentials.
 */
import { type Apis } from '../../../protocol/core/api/apis.ts'
import { catalogNamespace, catalogPath } from '../core/catalog.ts'
import { catalogNameOf, tableOfCatalogName } from '../core/table/table-policy.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'
import { type WebRejection } from '../../../protocol/http/core/admission.ts'
import {
  HttpError,
  type Route,
  type RouteFamily,
  type WebRequest,
  type WebResponse,
} from '../../../protocol/http/routes.ts'
import { storeProperties } from '../admin/table-snippets.ts'
import { type ClusterAccess } from '../../../app/web/cluster-access.ts'
import { unwrap } from '../../../app/web/visible-topics.ts'

/** Java clients refresh a token with a token exchange (RFC 8693). */
const grantTypes = ['client_credentials', 'urn:ietf:params:oauth:grant-type:token-exchange']
/** A session lasts longer, but not beyond a restart of the node. Clients that refresh in time recover from that. */
const refreshAfterSeconds = 300

type CatalogRoute = Route<ClusterAccess>

const root = `${catalogPath}/v1`
const tokenPath = `${root}/oauth/tokens`
const noContent: WebResponse = { status: 204, bytes: '' }

/** Paths are relative to `root`. */
const resourceRoutes: readonly CatalogRoute[] = [
  {
    method: 'GET',
    path: '/namespaces',
    handle: async ({ query }) => {
      const parent = query.get('parent') ?? ''
      if (parent !== '') requireNamespace(parent)
      return Promise.resolve({ json: { namespaces: parent === '' ? [[catalogNamespace]] : [] } })
    },
  },
  ...getAndHead('/namespaces/{namespace}', async ({ params }) => {
    requireNamespace(params['namespace'])
    return Promise.resolve({ json: { namespace: [catalogNamespace], properties: {} } })
  }),
  {
    method: 'GET',
    path: '/namespaces/{namespace}/tables',
    handle: async ({ params }, access) => {
      requireNamespace(params['namespace'])
      access.requireBroker()
      const { tables } = unwrap(await access.request('list-tables', {}))
      const image = imageOf(access)
      const identifiers = tables.map(({ name }) => ({
        namespace: [catalogNamespace],
        name: catalogNameOf(image, name),
      }))
      return { json: { identifiers } }
    },
  },
  ...getAndHead('/namespaces/{namespace}/tables/{table}', async (request, access) => {
    const { metadataLocation, metadata } = await loadTable(request, access)
    // The metadata is passed on as text, because parsing it would round 64-bit IDs.
    const location = JSON.stringify(metadataLocation)
    return { bytes: `{"metadata-location":${location},"metadata":${metadata},"config":{}}` }
  }),
]

export const catalog: RouteFamily<ClusterAccess> = {
  audience: 'all',
  contentType: 'application/json',
  errorBody: (rejection, path) =>
    path.startsWith(tokenPath) ? tokenErrorBody(rejection) : errorBody(rejection),
  login: { path: tokenPath, authorizationOf },
  routes: [
    { method: 'GET', path: `${root}/config`, handle: describeCatalog },
    { method: 'POST', path: tokenPath, handle: issueToken },
    ...resourceRoutes.map((route) => ({ ...route, path: root + route.path })),
  ],
}

/** Without `endpoints`, clients would assume that the catalog also takes commits, metrics and views. */
async function describeCatalog(_: WebRequest, access: ClusterAccess): Promise<WebResponse> {
  access.requireBroker()
  const { settings } = access.shared.started
  const defaults = storeProperties({
    endpoint: settings['remote.log.storage.endpoint'],
    region: settings['remote.log.storage.region'],
  })
  const endpoints = resourceRoutes.map(({ method, path }) => `${method} /v1/{prefix}${path}`)
  return Promise.resolve({ json: { defaults, overrides: {}, endpoints } })
}

function getAndHead(path: string, handle: CatalogRoute['handle']): readonly CatalogRoute[] {
  const exists: CatalogRoute['handle'] = async (request, access) => {
    await handle(request, access)
    return noContent
  }
  return [
    { method: 'GET', path, handle },
    { method: 'HEAD', path, handle: exists },
  ]
}

function requireNamespace(namespace = '', code = 'NoSuchNamespaceException'): void {
  if (namespace === catalogNamespace) return
  const message = `There is no namespace ${JSON.stringify(namespace.slice(0, 300))}. All tables are in the namespace ${catalogNamespace}.`
  throw new HttpError(404, code, message)
}

async function loadTable(
  { params: { namespace, table: name = '' } }: WebRequest,
  access: ClusterAccess,
): Promise<Apis['load-table']['response']> {
  // ClickHouse splits a name at its last dot. U+001F separates the levels of a namespace.
  const [first, ...rest] = (namespace ?? '').replaceAll('\u001F', '.').split('.')
  requireNamespace(first, 'NoSuchTableException')
  access.requireBroker()
  const outcome = await access.request('load-table', {
    name: tableOfCatalogName(imageOf(access), [...rest, name].join('.')),
  })
  // Spark resolves `topics.orders.files` only if the table `files` in `topics.orders` is reported as a missing table.
  if (!outcome.ok && outcome.code === 'TOPIC_AUTHORIZATION_FAILED')
    requireNamespace(namespace, 'NoSuchTableException')
  if (!outcome.ok && outcome.code === 'RESOURCE_NOT_FOUND')
    throw new HttpError(404, 'NoSuchTableException', outcome.message)
  return unwrap(outcome)
}

function imageOf({ shared }: ClusterAccess): MetadataImage {
  return shared.started.node.internals().metadata.current()
}

/** The exception names of the specification, by status. */
const errorTypes: Readonly<Record<number, string>> = {
  401: 'NotAuthorizedException',
  403: 'ForbiddenException',
  404: 'NotFoundException',
  405: 'UnsupportedOperationException',
  429: 'SlowDownException',
  500: 'InternalServerError',
  503: 'ServiceUnavailableException',
  504: 'ServiceUnavailableException',
}

function errorBody({ status, code, message }: WebRejection): unknown {
  const type = code.endsWith('Exception') ? code : (errorTypes[status] ?? 'BadRequestException')
  const advice = ['NOT_FOUND', 'METHOD_NOT_ALLOWED'].includes(code)
    ? ` The catalog at ${catalogPath} is read-only: a table changes only through its topic.`
    : ''
  return { error: { message: message + advice, type, code: status } }
}

function authorizationOf(body: Uint8Array): string | undefined {
  const form = formOf(body)
  const secret = form.get('client_secret')
  if (secret === null) return undefined
  return `Basic ${Buffer.from(`${form.get('client_id') ?? ''}:${secret}`).toString('base64')}`
}

/**
 * The OAuth token endpoint, for clients that cannot send a password with each request. The client ID and secret are a
 * user name and password, and the token stands for a session of this node's HTTP port.
 */
async function issueToken(
  { body, authorization, caller, isRevoked }: WebRequest,
  { shared }: ClusterAccess,
): Promise<WebResponse> {
  if (!grantTypes.includes(formOf(body).get('grant_type') ?? ''))
    throw new HttpError(400, 'unsupported_grant_type', 'grant_type must be client_credentials.')
  // A session also grants what the printed key does, so a caller who proved nothing must not get one.
  const { rules, authenticator } = shared
  if (!rules.requiresCredentials || !authenticator.hasCredentials(authorization)) {
    const message = rules.requiresCredentials
      ? 'Send a user name as client_id and its password as client_secret.'
      : 'This cluster does not use SASL: connect without a client ID and secret.'
    throw new HttpError(400, 'invalid_request', message)
  }
  return Promise.resolve({
    json: {
      access_token: authenticator.createBearerToken(authorization, caller.principal, isRevoked),
      token_type: 'bearer',
      expires_in: refreshAfterSeconds,
      issued_token_type: 'urn:ietf:params:oauth:token-type:access_token',
    },
  })
}

/** The error format of RFC 6749, section 5.2. */
function tokenErrorBody({ status, code, message }: WebRejection): unknown {
  const general = status === 401 ? 'invalid_client' : 'invalid_request'
  return { error: code === 'unsupported_grant_type' ? code : general, error_description: message }
}

function formOf(body: Uint8Array): URLSearchParams {
  return new URLSearchParams(Buffer.from(body).toString())
}
