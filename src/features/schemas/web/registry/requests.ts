/** Parses the paths, queries and bodies of the Schema Registry REST API. Unsupported features are rejected by name. */
import {
  compatibilityLevels,
  latestVersion,
  schemaModes,
  schemaNumberMax,
  type SchemaReference,
  type SchemaSettings,
  type SchemaText,
  schemaTypes,
} from '../../core/api/schemas.ts'
import { HttpError, type WebRequest } from '../../../../protocol/http/routes.ts'

type RequestBody = Readonly<Record<string, unknown>>

/** The first three digits of a registry error code are its HTTP status. */
export function registryError(code: number, message: string): HttpError {
  return new HttpError(Number(String(code).slice(0, 3)), String(code), message)
}

export function unsupported(what: string): HttpError {
  return registryError(42205, `This registry does not support ${what}.`)
}

/** Body fields that request an unsupported feature, each with the feature's name. */
const unsupportedFields = {
  ruleSet: 'rules and encryption',
  defaultRuleSet: 'rules and encryption',
  overrideRuleSet: 'rules and encryption',
  metadata: 'schema metadata (part of rules)',
  defaultMetadata: 'schema metadata (part of rules)',
  overrideMetadata: 'schema metadata (part of rules)',
  compatibilityGroup: 'compatibility groups (part of rules)',
  schemaTagsToAdd: 'tags (part of rules)',
  alias: 'subject aliases',
}

/** Clients send `null`, `{}` or `{"tags":[]}` for features that they do not use. */
function isEmpty(value: unknown): boolean {
  if (value === undefined || value === null || value === '') return true
  return typeof value === 'object' && Object.values(value).every(isEmpty)
}

function bodyOf(request: WebRequest): RequestBody {
  const body = request.json()
  if (typeof body !== 'object' || body === null || Array.isArray(body))
    throw registryError(422, 'The body must be a JSON object.')
  const fields = body as RequestBody // fields are validated as they are read
  for (const [name, what] of Object.entries(unsupportedFields))
    if (!isEmpty(fields[name])) throw unsupported(`${what} (${name})`)
  return fields
}

export function isSet({ query }: WebRequest, name: string): boolean {
  return query.get(name)?.toLowerCase() === 'true'
}

/** `:.:orders` is `orders` in the default context, and `:*:` stands for all contexts. */
export function plainSubject(subject: string): string {
  const plain = subject.replace(/^:[.*]:/, '')
  if (plain.startsWith(':.')) throw unsupported(`contexts (${plain.slice(0, 100)})`)
  return plain
}

export function subjectIn({ params }: WebRequest): string {
  return plainSubject(params['subject'] ?? '')
}

/** The `subject` query parameter, as a request field. */
export function subjectInQuery({ query }: WebRequest): { readonly subject?: string } {
  const subject = plainSubject(query.get('subject') ?? '')
  return subject === '' ? {} : { subject }
}

export function versionIn({ params }: WebRequest): number {
  const text = params['version'] ?? ''
  if (text === 'latest' || text === '-1') return latestVersion
  if (isNumber(Number(text), 1) && /^\d+$/.test(text)) return Number(text)
  throw registryError(
    42202,
    `Invalid version ${JSON.stringify(text)}: use 1 to ${schemaNumberMax}, or "latest".`,
  )
}

export function idIn({ params }: WebRequest): number {
  const text = params['id'] ?? ''
  if (isNumber(Number(text), 0) && /^\d+$/.test(text)) return Number(text)
  throw registryError(40403, `There is no schema with ID ${JSON.stringify(text)}.`)
}

function isNumber(value: unknown, min: number): value is number {
  return (
    typeof value === 'number' && Number.isInteger(value) && value >= min && value <= schemaNumberMax
  )
}

/** Parses the schema in a body. Clients send 0 or -1 for an ID or version that the registry should assign. */
export function schemaIn(request: WebRequest): {
  readonly schema: SchemaText
  readonly id?: number
  readonly version?: number
} {
  const { schema: text, schemaType, references, id, version } = bodyOf(request)
  const type = schemaTypes.find((one) => one === (isEmpty(schemaType) ? 'AVRO' : schemaType))
  if (type === undefined)
    throw registryError(42201, `schemaType must be one of ${schemaTypes.join(', ')}.`)
  if (typeof text !== 'string')
    throw registryError(
      42201,
      'The field "schema" must be a string: {"schema":"{\\"type\\":\\"string\\"}"}.',
    )
  const given: unknown = references ?? []
  if (!Array.isArray(given)) throw registryError(42201, 'The field "references" must be an array.')
  return {
    schema: { type, text, references: given.map(referenceOf) },
    ...(isNumber(id, 1) && { id }),
    ...(isNumber(version, 1) && { version }),
  }
}

function referenceOf(given: unknown): SchemaReference {
  const { name, subject, version } = (given ?? {}) as RequestBody // validated below
  if (typeof name === 'string' && typeof subject === 'string' && isNumber(version, latestVersion))
    return { name, subject: plainSubject(subject), version }
  throw registryError(
    42201,
    'A reference must have the form {"name":"…","subject":"…","version":1}.',
  )
}

export function configIn(request: WebRequest): SchemaSettings {
  const body = bodyOf(request)
  const { normalize } = body
  const given = body['compatibility'] ?? body['compatibilityLevel']
  const compatibility = compatibilityLevels.find(
    (one) => typeof given === 'string' && one === given.toUpperCase(),
  )
  if (compatibility === undefined && !(isEmpty(given) && typeof normalize === 'boolean'))
    throw registryError(
      42203,
      `The compatibility level must be one of ${compatibilityLevels.join(', ')}.`,
    )
  return {
    ...(compatibility !== undefined && { compatibility }),
    ...(typeof normalize === 'boolean' && { normalize }),
  }
}

export function modeIn(request: WebRequest): SchemaSettings {
  const given = bodyOf(request)['mode']
  const mode = schemaModes.find((one) => typeof given === 'string' && one === given.toUpperCase())
  if (mode === undefined)
    throw registryError(42204, `The mode must be one of ${schemaModes.join(', ')}.`)
  return { mode }
}

/** Applies the `offset` and `limit` query parameters to a list. */
export function pageOf<T>({ query }: WebRequest, items: readonly T[]): readonly T[] {
  const [offset, limit] = [Number(query.get('offset') ?? 0), Number(query.get('limit') ?? -1)]
  const from = offset > 0 ? offset : 0
  return items.slice(from, limit > 0 ? from + limit : undefined)
}
