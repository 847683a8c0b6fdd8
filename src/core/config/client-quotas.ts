/**
 * Quotas: what each broker gives to a user, a client id, a user with one client id, or an address. They are configs of the resources
 * `user/NAME`, `client/ID`, `user/NAME/client/ID` and `ip/ADDRESS`, where an empty name stands for everybody. A caller has the quota of the
 * most specific resource that has one. Sources: Kafka's client quotas (KIP-13, KIP-55, KIP-124, KIP-599, KIP-612).
 */
import { int, number, type Setting } from './define.ts'
import { type EffectiveConfig } from './effective-config.ts'

/** Somebody who may have quotas. An empty name stands for all who have none of their own. */
export interface QuotaEntity {
  readonly type: 'client' | 'user' | 'ip'
  readonly name: string
  /** Only with `user`: the quotas hold for this user together with this client id. */
  readonly clientId?: string
}

/** A kind of quota that a request counts for. */
export type ClientQuotaKey =
  | 'producer_byte_rate'
  | 'consumer_byte_rate'
  | 'request_percentage'
  | 'controller_mutation_rate'

/** A kind of quota. */
export type QuotaKey = ClientQuotaKey | 'connection_creation_rate'

const intMax = 0x7fffffff
/** Least value of a quota that may have a fraction. */
const least = 0.001

function rate(doc: string): Setting {
  return int('dynamic', Number.MAX_SAFE_INTEGER, doc, { min: 1 })
}

function share(doc: string): Setting {
  return number('dynamic', Number.MAX_SAFE_INTEGER, doc, {
    min: least,
    max: Number.MAX_SAFE_INTEGER,
  })
}

/** The quotas of users and client ids, under Kafka's names. */
export const clientQuotas: Readonly<Record<ClientQuotaKey, Setting>> = {
  producer_byte_rate: rate('Maximum produce rate per broker, in bytes per second.'),
  consumer_byte_rate: rate('Maximum fetch rate per broker, in bytes per second.'),
  request_percentage: share(
    'Maximum share of a broker’s request-handling time, in percent. 100 is the whole broker.',
  ),
  controller_mutation_rate: share(
    'Maximum number of partitions created or deleted through a broker per second.',
  ),
}

/** The quotas of addresses. */
export const addressQuotas: Readonly<Record<string, Setting>> = {
  connection_creation_rate: int(
    'dynamic',
    intMax,
    'Maximum number of new connections per second that a broker accepts from an IP address.',
    { min: 1, max: intMax },
  ),
}

export const clientQuotaKeys = Object.keys(clientQuotas) as readonly ClientQuotaKey[]

/** The quotas that this entity may have. */
export function quotasOf({ type }: Pick<QuotaEntity, 'type'>): Readonly<Record<string, Setting>> {
  return type === 'ip' ? addressQuotas : clientQuotas
}

/** Whether a resource that has configs is an entity with quotas. */
export function isQuotaEntity(resource: { readonly type: string }): resource is QuotaEntity {
  return resource.type === 'client' || resource.type === 'user' || resource.type === 'ip'
}

/** Whether nodes below level 4 of `metadata.version` pass over a quota: they know the byte rates of client ids, and no other. */
export function isLaterQuota(resource: string, key: string): boolean {
  return !resource.startsWith('client/') || !key.endsWith('_byte_rate')
}

/** The metadata on which quotas depend: the values of each entity, by `quotaResource`. */
export interface QuotaLayer {
  readonly quotas: {
    readonly get: (resource: string) => Readonly<Record<string, string>> | undefined
  }
}

/** The key of an entity's quotas. Names of users are escaped, so that `a/client/b` can be one. */
export function quotaResource({ type, name, clientId }: QuotaEntity): string {
  if (type !== 'user') return `${type}/${name}`
  const user = `user/${escaped(name)}`
  return clientId === undefined ? user : `${user}/client/${escaped(clientId)}`
}

/** The entity of a key; undefined for one that this version does not know. */
export function quotaEntityOf(resource: string): QuotaEntity | undefined {
  const [type = '', name = '', ...rest] = resource.split('/')
  if (type === 'client' || type === 'ip') return { type, name: [name, ...rest].join('/') }
  if (type !== 'user') return undefined
  if (rest.length === 0) return { type, name: unescaped(name) }
  const [word, clientId] = rest
  if (word !== 'client' || clientId === undefined || rest.length > 2) return undefined
  return { type, name: unescaped(name), clientId: unescaped(clientId) }
}

function escaped(name: string): string {
  return name.replaceAll('%', '%25').replaceAll('/', '%2F')
}

function unescaped(name: string): string {
  return name.replaceAll('%2F', '/').replaceAll('%25', '%')
}

/** The user and the client id of a request. */
export interface QuotaCaller {
  /** Without `User:`. */
  readonly user: string
  readonly clientId: string
}

/** A quota in force. */
export interface Quota {
  readonly value: number
  /** All callers with this text share the quota: with that of a user, all of the user's client ids. */
  readonly sharedBy: string
}

/** The quota of a caller: of all entities that it belongs to, the first one counts that has this key. */
export function quotaInForce(
  { quotas }: QuotaLayer,
  { user, clientId }: QuotaCaller,
  key: ClientQuotaKey,
): Quota | undefined {
  const together: QuotaEntity = { type: 'user', name: user, clientId }
  const alone: QuotaEntity = { type: 'user', name: user }
  const client: QuotaEntity = { type: 'client', name: clientId }
  const order: readonly (readonly [sharedBy: QuotaEntity, ofWhom: QuotaEntity])[] = [
    [together, together],
    [together, { ...together, clientId: '' }],
    [alone, alone],
    [together, { ...together, name: '' }],
    [together, { ...together, name: '', clientId: '' }],
    [alone, { ...alone, name: '' }],
    [client, client],
    [client, { ...client, name: '' }],
  ]
  for (const [sharedBy, ofWhom] of order) {
    const text = quotas.get(quotaResource(ofWhom))?.[key]
    if (text !== undefined) return { value: Number(text), sharedBy: quotaResource(sharedBy) }
  }
  return undefined
}

/** Connections a second that an address may open; undefined without a limit. */
export function connectionQuota({ quotas }: QuotaLayer, address: string): number | undefined {
  const key = 'connection_creation_rate'
  const text = quotas.get(`ip/${address}`)?.[key] ?? quotas.get('ip/')?.[key]
  return text === undefined ? undefined : Number(text)
}

/** The quotas of an entity, for people: of a client id also those that it has because all others have them. */
export function describeQuotas(
  { quotas }: QuotaLayer,
  entity: QuotaEntity,
): readonly Omit<EffectiveConfig, 'synonyms'>[] {
  const own = quotas.get(quotaResource(entity))
  const ofAll = entity.type === 'client' ? quotas.get('client/') : undefined
  return Object.entries(quotasOf(entity)).flatMap(([key, { doc }]) => {
    const value = own?.[key] ?? ofAll?.[key]
    if (value === undefined) return []
    const source = own?.[key] === undefined ? 'cluster' : entity.type
    return { key, value, source, isReadOnly: false, doc }
  })
}
