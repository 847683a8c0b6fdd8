/**
 * The REST API of Confluent Schema Registry. Each route maps to one or two operations of `features/schemas/core/api/schemas.ts`, which
 * run with the caller's permissions.
 */
import { type Apis, operationOf } from '../../../../protocol/core/api/apis.ts'
import { isRetriable, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { isUnservedApi } from '../../../../protocol/core/api/unserved-api.ts'
import { schemaErrorNumbers } from '../../../../protocol/core/api/schema-errors.ts'
import {
  type RegistryApi,
  type SchemaSettings,
  type SchemaText,
  type SubjectVersion,
} from '../../core/api/schemas.ts'
import { schemaBytesMax } from '../../core/limits.ts'
import {
  HttpError,
  type Method,
  type Route,
  type RouteFamily,
  type WebRequest,
} from '../../../../protocol/http/routes.ts'
import { type ClusterAccess } from '../../../../app/web/cluster-access.ts'
import {
  configIn,
  idIn,
  isSet,
  modeIn,
  pageOf,
  plainSubject,
  registryError,
  schemaIn,
  subjectIn,
  subjectInQuery,
  unsupported,
  versionIn,
} from './requests.ts'

/** The part of `ClusterAccess` that the registry routes need. */
export type RegistryAccess = Pick<ClusterAccess, 'request' | 'allowsChanges'>

type CallRegistry = <A extends RegistryApi>(
  api: A,
  request: Apis[A]['request'],
) => Promise<Apis[A]['response']>
type RouteHandler = (
  request: WebRequest,
  call: CallRegistry,
  access: RegistryAccess,
) => Promise<unknown>
type ListQuery = Apis['list-schemas']['request']

/** A schema is escaped again inside the JSON body, which makes it larger. */
const bodyBytesMax = 3 * schemaBytesMax

/** Marks a response that is the raw schema text instead of JSON. */
class PlainText {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

function route(method: Method, path: string, handler: RouteHandler): Route<RegistryAccess> {
  return {
    method,
    path,
    bodyBytesMax,
    handle: async (request, access) => {
      const call: CallRegistry = async (api, requested) => {
        if (!access.allowsChanges && operationOf(api).isRead !== true) throw changeForbidden()
        const outcome = await access.request(api, requested)
        if (outcome.ok) return outcome.value
        throw registryErrorOf(outcome)
      }
      const json = await handler(request, call, access)
      return json instanceof PlainText ? { bytes: json.text } : { json }
    },
  }
}

/** Uses the error code of the registry's `READONLY` mode. */
function changeForbidden(): HttpError {
  const message =
    'Changes over HTTP are disabled on this node: http.changes.enable is false. Use another node, or see: sluice schema add --help'
  return HttpError.denial(registryError(42205, message))
}

/**
 * Serializers register their schema on every start, even if it is known. On a read-only node, that still returns its
 * ID.
 */
async function knownId(
  access: RegistryAccess,
  { subject, schema, normalize, id, version }: Apis['register-schema']['request'],
): Promise<number> {
  const requested = { subject, schema, normalize, withDeleted: false }
  const outcome = await access.request('look-up-schema', requested)
  if (!outcome.ok)
    throw outcome.code.endsWith('NOT_FOUND') ? changeForbidden() : registryErrorOf(outcome)
  const { found } = outcome.value
  if ((id ?? found.id) === found.id && (version ?? found.version) === found.version) return found.id
  throw changeForbidden()
}

function registryErrorOf(rejection: Rejection): HttpError {
  const { code, message } = rejection
  if (code === 'INCOMPATIBLE_SCHEMA') return registryError(409, message)
  const own = Object.entries(schemaErrorNumbers).find(([name]) => name === code)?.[1]
  if (own !== undefined) return registryError(own, message)
  if (code.endsWith('AUTHORIZATION_FAILED')) return registryError(40301, message)
  if (isUnservedApi(rejection))
    return registryError(421, 'This node is only a controller: use the HTTP port of a broker.')
  if (code === 'POLICY_VIOLATION') return registryError(42205, message)
  if (code === 'THROTTLED') return registryError(42901, message)
  return registryError(isRetriable(code) ? 50301 : 400, message)
}

function schemaJson({ type, text, references }: SchemaText): object {
  return {
    ...(type !== 'AVRO' && { schemaType: type }),
    ...(references.length > 0 && { references }),
    schema: text,
  }
}

function versionJson({ subject, version, id, schema, isDeleted }: SubjectVersion): object {
  return { subject, version, id, ...schemaJson(schema), ...(isDeleted && { deleted: true }) }
}

/** Lists the matching versions, honouring the `deleted` and `deletedOnly` query parameters. */
async function listVersions(
  request: WebRequest,
  call: CallRegistry,
  which: ListQuery,
): Promise<readonly SubjectVersion[]> {
  const isDeletedOnly = isSet(request, 'deletedOnly')
  const withDeleted = isDeletedOnly || isSet(request, 'deleted')
  const asDescriptors = request.query.get('format') === 'serialized'
  const flags = { ...(withDeleted && { withDeleted }), ...(asDescriptors && { asDescriptors }) }
  const { versions } = await call('list-schemas', { ...which, ...flags })
  return versions.filter(({ isDeleted }) => isDeleted || !isDeletedOnly)
}

async function oneVersion(request: WebRequest, call: CallRegistry): Promise<SubjectVersion> {
  const [found] = await listVersions(request, call, {
    subject: subjectIn(request),
    version: versionIn(request),
    withTexts: true,
  })
  if (found === undefined) throw registryError(40402, 'The subject has no such version.')
  return found
}

async function byId(request: WebRequest, call: CallRegistry): Promise<SchemaText> {
  const asDescriptors = request.query.get('format') === 'serialized'
  return (
    await call('get-schema', { id: idIn(request), ...subjectInQuery(request), asDescriptors })
  ).schema
}

function prefixIn({ query }: WebRequest): ListQuery {
  return { subjectPrefix: plainSubject(query.get('subjectPrefix') ?? '') }
}

function subjectsOf(request: WebRequest, versions: readonly SubjectVersion[]): readonly string[] {
  return pageOf(request, [...new Set(versions.map(({ subject }) => subject))])
}

const schemaRoutes = [
  route('GET', '/schemas/types', async () => Promise.resolve(['JSON', 'AVRO', 'PROTOBUF'])),
  route('GET', '/schemas', async (request, call) => {
    const latest = isSet(request, 'latestOnly') && ({ isLatestOnly: true } as const)
    const versions = await listVersions(request, call, {
      ...prefixIn(request),
      ...latest,
      withTexts: true,
    })
    return pageOf(request, versions).map(versionJson)
  }),
  route('GET', '/schemas/ids/{id}', async (request, call) => schemaJson(await byId(request, call))),
  route(
    'GET',
    '/schemas/ids/{id}/schema',
    async (request, call) => new PlainText((await byId(request, call)).text),
  ),
  route('GET', '/schemas/ids/{id}/subjects', async (request, call) =>
    subjectsOf(request, await listVersions(request, call, { id: idIn(request) })),
  ),
  route('GET', '/schemas/ids/{id}/versions', async (request, call) => {
    const versions = await listVersions(request, call, { id: idIn(request) })
    return pageOf(request, versions).map(({ subject, version }) => ({ subject, version }))
  }),
]

const subjectRoutes = [
  route('GET', '/subjects', async (request, call) =>
    subjectsOf(
      request,
      await listVersions(request, call, { ...prefixIn(request), isLatestOnly: true }),
    ),
  ),
  route('POST', '/subjects/{subject}', async (request, call) => {
    const flags = { normalize: isSet(request, 'normalize'), withDeleted: isSet(request, 'deleted') }
    const { found } = await call('look-up-schema', {
      subject: subjectIn(request),
      schema: schemaIn(request).schema,
      ...flags,
    })
    return versionJson(found)
  }),
  route('DELETE', '/subjects/{subject}', async (request, call) => {
    const requested = { subject: subjectIn(request), isPermanent: isSet(request, 'permanent') }
    return (await call('delete-schemas', requested)).versions
  }),
  route('GET', '/subjects/{subject}/versions', async (request, call) =>
    pageOf(request, await listVersions(request, call, { subject: subjectIn(request) })).map(
      ({ version }) => version,
    ),
  ),
  route('POST', '/subjects/{subject}/versions', async (request, call, access) => {
    const requested = {
      subject: subjectIn(request),
      ...schemaIn(request),
      normalize: isSet(request, 'normalize'),
    }
    if (!access.allowsChanges) return { id: await knownId(access, requested) }
    return { id: (await call('register-schema', requested)).registered.id }
  }),
  route('GET', '/subjects/{subject}/versions/{version}', async (request, call) =>
    versionJson(await oneVersion(request, call)),
  ),
  route(
    'GET',
    '/subjects/{subject}/versions/{version}/schema',
    async (request, call) => new PlainText((await oneVersion(request, call)).schema.text),
  ),
  route('GET', '/subjects/{subject}/versions/{version}/referencedby', async (request, call) => {
    const versions = await listVersions(request, call, {
      subject: subjectIn(request),
      version: versionIn(request),
      isReferring: true,
    })
    return [...new Set(versions.map(({ id }) => id))].sort((one, other) => one - other)
  }),
  route('DELETE', '/subjects/{subject}/versions/{version}', async (request, call) => {
    const requested = {
      subject: subjectIn(request),
      version: versionIn(request),
      isPermanent: isSet(request, 'permanent'),
    }
    return (await call('delete-schemas', requested)).versions[0]
  }),
]

const check: RouteHandler = async (request, call) => {
  const against = request.params['version'] === undefined ? {} : { version: versionIn(request) }
  const requested = { subject: subjectIn(request), schema: schemaIn(request).schema, ...against }
  const { problems } = await call('check-schema', requested)
  return {
    is_compatible: problems.length === 0,
    ...((problems.length > 0 || isSet(request, 'verbose')) && { messages: problems }),
  }
}

/** The routes of `/config` or `/mode`, both global and per subject. */
function settingRoutes(name: 'config' | 'mode'): readonly Route<RegistryAccess>[] {
  const of = (request: WebRequest): { readonly subject?: string } =>
    subjectIn(request) === '' ? {} : { subject: subjectIn(request) }
  const json = ({ compatibility, normalize, mode }: SchemaSettings): object =>
    name === 'mode'
      ? { mode }
      : { compatibilityLevel: compatibility, ...(normalize === true && { normalize }) }
  const get = async (request: WebRequest, call: CallRegistry): Promise<object> => {
    const { own, inForce } = await call('describe-schema-registry', of(request))
    const hasOwn = (name === 'mode' ? own.mode : (own.compatibility ?? own.normalize)) !== undefined
    if (hasOwn || subjectIn(request) === '' || isSet(request, 'defaultToGlobal'))
      return json(inForce)
    throw registryError(
      name === 'mode' ? 40409 : 40408,
      `The subject ${JSON.stringify(subjectIn(request))} has no subject-level ${name} setting.`,
    )
  }
  const put: RouteHandler = async (request, call) => {
    const settings = name === 'mode' ? modeIn(request) : configIn(request)
    await call('configure-schemas', { ...of(request), settings, isForced: isSet(request, 'force') })
    return settings
  }
  const remove: RouteHandler = async (request, call) => {
    const before = await get(request, call)
    await call('configure-schemas', { ...of(request), settings: {}, unset: name, isForced: false })
    return before
  }
  return [`/${name}`, `/${name}/{subject}`].flatMap((path) => [
    route('GET', path, get),
    route('PUT', path, put),
    route('DELETE', path, remove),
  ])
}

/** The paths of unsupported features, including everything below them. */
const unsupportedPaths = {
  '/contexts': 'contexts',
  '/exporters': 'exporters',
  '/dek-registry': 'encryption',
  '/schemas/guids': 'schema GUIDs',
  '/subjects/{subject}/metadata': 'schema metadata (part of rules)',
  '/subjects/{subject}/versions/{version}/tags': 'tags (part of rules)',
}

const unsupportedRoutes = Object.entries(unsupportedPaths).flatMap(([root, what]) =>
  Array.from({ length: 6 }, (_, depth) => `${root}${'/{part}'.repeat(depth)}`).flatMap((path) =>
    (['GET', 'POST', 'PUT', 'DELETE'] as const).map((method) =>
      route(method, path, async () => Promise.reject(unsupported(what))),
    ),
  ),
)

export const registry: RouteFamily<RegistryAccess> = {
  audience: 'all',
  contentType: 'application/vnd.schemaregistry.v1+json',
  errorBody: ({ status, code, message }) => ({
    error_code: /^\d+$/.test(code) ? Number(code) : status,
    message,
  }),
  routes: [
    ...schemaRoutes,
    ...subjectRoutes,
    route('POST', '/compatibility/subjects/{subject}/versions', check),
    route('POST', '/compatibility/subjects/{subject}/versions/{version}', check),
    ...settingRoutes('config'),
    ...settingRoutes('mode'),
    ...unsupportedRoutes,
  ],
}
