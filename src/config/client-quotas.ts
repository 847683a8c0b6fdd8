/**
 * Declares client quotas and resolves the quota that applies to a caller (KIP-13, KIP-55, KIP-124, KIP-599, KIP-612).
 * Quotas are enforced per broker. They are stored as configs of the resources `user/NAME`, `client/ID`,
 * `user/NAME/client/ID` and `ip/ADDRESS`, where an empty name is the default entity. The most specific resource that
 * has a quota wins.
 */
import { int, number, type Setting } from './define.ts'
import { type EffectiveConfig } from './effective-config.ts'

/** An entity that can have quotas. An empty name is the default for all entities without a quota of their own. */
export interface QuotaEntity {
  readonly type: 'client' | 'user' | 'ip'
  readonly name: string
  /** Only for the type `user`: restricts the quotas to this client ID of the user. */
  readonly clientId?: string
}

/** The name of a quota that applies to the requests of a user or client ID. */
export type ClientQuotaKey =
  | 'producer_byte_rate'
  | 'consumer_byte_rate'
  | 'request_percentage'
  | 'controller_mutation_rate'
  | 'producer_ids_rate'
  | 'offset_commits_rate'

/** The name of a quota: a {@link ClientQuotaKey}, or the connection rate of an IP address. */
export type QuotaKey = ClientQuotaKey | 'connection_creation_rate'

const intMax = 0x7fffffff
/** Minimum value of a fractional quota. */
const fractionMin = 0.001

function rate(doc: string): Setting {
  return int('dynamic', Number.MAX_SAFE_INTEGER, doc, { min: 1 })
}

function fraction(doc: string): Setting {
  return number('dynamic', Number.MAX_SAFE_INTEGER, doc, {
    min: fractionMin,
    max: Number.MAX_SAFE_INTEGER,
  })
}

/** The quotas of users and client IDs, under Kafka's names. */
export const clientQuotas: Readonly<Record<ClientQuotaKey, Setting>> = {
  producer_byte_rate: rate('Maximum produce rate per broker, in bytes per second.'),
  consumer_byte_rate: rate('Maximum fetch rate per broker, in bytes per second.'),
  request_percentage: fraction(
    'Maximum share of a broker’s request-handling time, in percent. 100 is the whole broker.',
  ),
  controller_mutation_rate: fraction(
    'Maximum number of partitions created or deleted through a broker per second.',
  ),
  offset_commits_rate: fraction(
    'Maximum number of offset commits per broker and second. Kafka has no such quota.',
  ),
  producer_ids_rate: fraction(
    'Maximum number of producer IDs requested from a broker per second. Kafka has no such quota.',
  ),
}

/** The quotas of IP addresses. */
export const addressQuotas: Readonly<Record<string, Setting>> = {
  connection_creation_rate: int(
    'dynamic',
    intMax,
    'Maximum number of new connections per second that a broker accepts from an IP address.',
    { min: 1, max: intMax },
  ),
}

export const clientQuotaKeys = Object.keys(clientQuotas) as readonly ClientQuotaKey[]

/** The quotas that an entity of this type can have. */
export function quotasOf({ type }: Pick<QuotaEntity, 'type'>): Readonly<Record<string, Setting>> {
  return type === 'ip' ? addressQuotas : clientQuotas
}

/** Whether a config resource is a quota entity. */
export function isQuotaEntity(resource: { readonly type: string }): resource is QuotaEntity {
  return resource.type === 'client' || resource.type === 'user' || resource.type === 'ip'
}

/** The part of the metadata image that holds quotas, keyed by `quotaResource`. */
export interface QuotaLayer {
  readonly quotas: {
    readonly get: (resource: string) => Readonly<Record<string, string>> | undefined
  }
}

/** The resource key of an entity's quotas. User names are escaped, so that `a/client/b` is a valid user name. */
export function quotaResource({ type, name, clientId }: QuotaEntity): string {
  if (type !== 'user') return `${type}/${name}`
  const user = `user/${escaped(name)}`
  return clientId === undefined ? user : `${user}/client/${escaped(clientId)}`
}

/** The inverse of `quotaResource`. Returns undefined for a key format that this version does not know. */
export function quotaEntityOf(resource: string): QuotaEntity | undefined {
  const [type = '', name = '', ...rest] = resource.split('/')
  if (type === 'client' || type === 'ip') return { type, name: [name, ...rest].join('/') }
  if (type !== 'user') return undefined
  if (rest.length === 0) return { type, name: unescaped(name) }
  const [segment, clientId] = rest
  if (segment !== 'client' || clientId === undefined || rest.length > 2) return undefined
  return { type, name: unescaped(name), clientId: unescaped(clientId) }
}

function escaped(name: string): string {
  return name.replaceAll('%', '%25').replaceAll('/', '%2F')
}

function unescaped(name: string): string {
  return name.replaceAll('%2F', '/').replaceAll('%25', '%')
}

export interface QuotaCaller {
  /** The user name, without the `User:` prefix. */
  readonly user: string
  readonly clientId: string
}

/** The effective quota of a caller. */
export interface Quota {
  readonly value: number
  /** Callers with the same key share the quota. For example, all client IDs of a user share that user's quota. */
  readonly sharedBy: string
}

/** Returns the caller's quota from the most specific matching entity that defines `key`. */
export function effectiveQuota(
  { quotas }: QuotaLayer,
  { user, clientId }: QuotaCaller,
  key: ClientQuotaKey,
): Quota | undefined {
  const userAndClient: QuotaEntity = { type: 'user', name: user, clientId }
  const userOnly: QuotaEntity = { type: 'user', name: user }
  const client: QuotaEntity = { type: 'client', name: clientId }
  const order: readonly (readonly [sharedBy: QuotaEntity, configuredOn: QuotaEntity])[] = [
    [userAndClient, userAndClient],
    [userAndClient, { ...userAndClient, clientId: '' }],
    [userOnly, userOnly],
    [userAndClient, { ...userAndClient, name: '' }],
    [userAndClient, { ...userAndClient, name: '', clientId: '' }],
    [userOnly, { ...userOnly, name: '' }],
    [client, client],
    [client, { ...client, name: '' }],
  ]
  for (const [sharedBy, configuredOn] of order) {
    const text = quotas.get(quotaResource(configuredOn))?.[key]
    if (text !== undefined) return { value: Number(text), sharedBy: quotaResource(sharedBy) }
  }
  return undefined
}

/** The maximum number of new connections per second from an address, or undefined if there is no limit. */
export function connectionQuota({ quotas }: QuotaLayer, address: string): number | undefined {
  const key = 'connection_creation_rate'
  const text = quotas.get(`ip/${address}`)?.[key] ?? quotas.get('ip/')?.[key]
  return text === undefined ? undefined : Number(text)
}

/** Describes the quotas of an entity. For a client ID, this includes the quotas inherited from the default client. */
export function describeQuotas(
  { quotas }: QuotaLayer,
  entity: QuotaEntity,
): readonly Omit<EffectiveConfig, 'synonyms'>[] {
  const own = quotas.get(quotaResource(entity))
  const defaults = entity.type === 'client' ? quotas.get('client/') : undefined
  return Object.entries(quotasOf(entity)).flatMap(([key, { doc }]) => {
    const value = own?.[key] ?? defaults?.[key]
    if (value === undefined) return []
    const source = own?.[key] === undefined ? 'cluster' : entity.type
    return { key, value, source, isReadOnly: false, doc }
  })
}
