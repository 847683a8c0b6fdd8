/**
 * Rejects strings that Kafka's protocol cannot carry, regardless of the protocol that delivered them: strings longer
 * than 32,767 bytes of UTF-8, and strings with a lone surrogate. The check follows the request's shape, so it covers
 * every string of every operation.
 *
 * Reads and deletions accept any string, so that overlong names stored by earlier versions can be inspected and
 * deleted.
 */
import { type ApiName, operationOf, type Apis } from './apis.ts'
import { type AlterConfigsRequest } from './cluster-admin.ts'
import { type Rejection, reject } from './error-code.ts'
import { fitsKafkaString, stringBytesMax } from './request-limits.ts'
import { type Kind } from './shape.ts'

interface InvalidString {
  readonly field: string
  readonly text: string
}

type FindInvalidString = (value: unknown) => InvalidString | undefined

export type RequestCheck<A extends ApiName> = (request: Apis[A]['request']) => Rejection | undefined

/**
 * Builds the check that returns an error for the first string in a request that Kafka's protocol cannot carry. Returns
 * undefined if the operation has no string to check.
 */
export function stringCheckOf<A extends ApiName>(api: A): RequestCheck<A> | undefined {
  const { request: kind, isRead, acceptsAnyString, stringCheckedByHandler } = operationOf(api)
  if (isRead === true || acceptsAnyString === true) return undefined
  const find = compile(kind, '', stringCheckedByHandler)
  if (find === undefined) return undefined
  return (request) => {
    const invalid = find(
      api === 'alter-configs' ? withoutRemovals(request as AlterConfigsRequest) : request,
    )
    return invalid && rejectString(api, invalid)
  }
}

function rejectString(api: ApiName, { field, text }: InvalidString): Rejection {
  const problem = text.isWellFormed()
    ? `is longer than ${stringBytesMax} bytes, the limit of Kafka's protocol: use a shorter one`
    : 'contains a lone surrogate, which UTF-8 cannot encode: use valid Unicode'
  const code = field === 'groupId' ? 'INVALID_GROUP_ID' : 'INVALID_REQUEST'
  // The value is not quoted: a configuration value may be a secret.
  return reject(code, `The ${field} in this ${api} request ${problem}.`)
}

function withoutRemovals(request: AlterConfigsRequest): AlterConfigsRequest {
  const resources = request.resources.filter(({ changes }) =>
    changes.some(({ value }) => value !== undefined),
  )
  return { ...request, resources }
}

/** Returns undefined for a kind without strings, so that partition lists are never traversed. */
function compile(
  kind: Kind,
  field: string,
  skipped: string | undefined,
): FindInvalidString | undefined {
  if (kind.is === 'text')
    return field === skipped ? undefined : (value) => checkString(field, value)
  if (kind.is === 'dictionary')
    return (value) =>
      firstOf(Object.entries(value as object).flat(), (one) => checkString(field, one))
  if (kind.is === 'list') {
    const find = compile(kind.of, field, skipped)
    return find && ((value) => (Array.isArray(value) ? firstOf(value, find) : undefined))
  }
  const parts: FindInvalidString[] = []
  if (kind.is === 'either')
    parts.push(...kind.kinds.flatMap((one) => compile(one, field, skipped) ?? []))
  if (kind.is === 'shape')
    for (const [name, part] of Object.entries(kind.fields)) {
      const find = compile(part, name, skipped)
      if (find === undefined) continue
      parts.push((value) => {
        const inner = (value as Readonly<Record<string, unknown>>)[name]
        return inner === undefined ? undefined : find(inner)
      })
    }
  return parts.length <= 1 ? parts[0] : (value) => firstOf(parts, (find) => find(value))
}

function checkString(field: string, text: unknown): InvalidString | undefined {
  if (typeof text !== 'string' || (fitsKafkaString(text) && text.isWellFormed())) return undefined
  return { field, text }
}

function firstOf<T>(
  items: readonly T[],
  find: (item: T) => InvalidString | undefined,
): InvalidString | undefined {
  for (const item of items) {
    const invalid = find(item)
    if (invalid !== undefined) return invalid
  }
  return undefined
}
