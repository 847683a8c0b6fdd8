/**
 * DescribeClientQuotas and AlterClientQuotas. Kafka identifies a quota entity by its components: a user, a client ID,
 * both, or an IP address. A component with a null name is the default entity of its type.
 */
import { type ItemError, type Outcome, reject, type Rejection } from '../../api/error-code.ts'
import { type ConfigResource, type DescribeConfigsResponse } from '../../api/cluster-admin.ts'
import { type Read, type Written } from '../schema.ts'
import { alterClientQuotasApi, describeClientQuotasApi } from '../schemas/configs.ts'
import { byItem } from './by-item.ts'
import { errorFields, kafkaApi } from './step.ts'

type Entity = Read<typeof alterClientQuotasApi.request>['entries'][number]['entity']
type Filter = Read<typeof describeClientQuotasApi.request>
type Described = DescribeConfigsResponse['resources'][number]

const types = ['user', 'client-id', 'ip'] as const
type ComponentType = (typeof types)[number]

/** Kafka's match types for a filter component: an exact name, the default entity, or any entity. */
const matchExact = 0
const matchDefault = 1
const matchAny = 2

export const describeClientQuotas = kafkaApi(describeClientQuotasApi, {
  needs: ['describe-configs'],
  plan: (filter) => {
    const rejection = wrongIn(filter)
    if (rejection !== undefined) return { response: responseOf(rejection, filter) }
    return {
      operation: 'describe-configs',
      request: { resources: [], allQuotas: true },
      next: (outcome) => ({ response: responseOf(outcome, filter) }),
    }
  },
})

function responseOf(
  outcome: Outcome<DescribeConfigsResponse>,
  filter: Filter,
): Written<typeof describeClientQuotasApi.response> {
  if (!outcome.ok) return { ...errorFields(outcome), entries: null }
  const wanted = outcome.value.resources
    .filter(({ resource }) => isWanted(resource, filter))
    .toSorted((left, right) => componentsOf(left.resource).size - componentsOf(right.resource).size)
  return { ...errorFields(undefined), entries: wanted.map(entryOf) }
}

function entryOf({ resource, entries }: Described): {
  readonly entity: Entity
  readonly values: readonly { readonly key: string; readonly value: number }[]
} {
  return {
    entity: inOrder(
      [...componentsOf(resource)].map(([entityType, name]) => ({
        entityType,
        entityName: name === '' ? null : name,
      })),
    ),
    values: entries
      .filter(({ source }) => source === resource.type)
      .map(({ key, value }) => ({ key, value: Number(value) }))
      .toSorted((left, right) => keyOrder.indexOf(left.key) - keyOrder.indexOf(right.key)),
  }
}

/** The order of quotas in Kafka's responses. Kafka does not guarantee it, but programs compare entire responses. */
const keyOrder = ['consumer_byte_rate', 'request_percentage', 'producer_byte_rate']

/** Puts the client ID before the user, as Kafka's responses do. */
function inOrder(entity: Entity): Entity {
  return entity.toSorted((left, right) => (left.entityType < right.entityType ? -1 : 1))
}

function componentsOf({
  type,
  name,
  clientId,
}: ConfigResource): ReadonlyMap<ComponentType, string> {
  if (type === 'user') {
    const both = [['user', name], ...(clientId === undefined ? [] : [['client-id', clientId]])]
    return new Map(both as [ComponentType, string][])
  }
  return new Map([[type === 'ip' ? type : 'client-id', name]])
}

function isWanted(resource: ConfigResource, { components, strict }: Filter): boolean {
  const own = componentsOf(resource)
  if (strict && own.size !== components.length) return false
  return components.every(({ entityType, matchType, match }) => {
    const name = own.get(entityType as ComponentType)
    if (name === undefined || matchType === matchAny) return name !== undefined
    return name === (match ?? '')
  })
}

/** Rejects the same invalid filters as Kafka. */
function wrongIn({ components }: Filter): Rejection | undefined {
  const named = components.map(({ entityType }) => entityType)
  for (const { entityType, matchType, match } of components) {
    if (!isKnown(entityType))
      return reject('UNSUPPORTED_VERSION', `unknown quota entity type ${entityType}`)
    if (named.indexOf(entityType) !== named.lastIndexOf(entityType))
      return reject('INVALID_REQUEST', `the filter names ${entityType} twice`)
    const isSound = matchType === matchExact ? match !== null : match === null
    if (!isSound || ![matchExact, matchDefault, matchAny].includes(matchType))
      return reject('INVALID_REQUEST', `the filter by ${entityType} has match type ${matchType}`)
  }
  return named.includes('ip') && named.length > 1 ? reject('INVALID_REQUEST', ipAlone) : undefined
}

const ipAlone = 'an IP quota cannot be combined with a user or a client ID'

function isKnown(type: string): type is ComponentType {
  return types.some((one) => one === type)
}

export const alterClientQuotas = kafkaApi(alterClientQuotasApi, {
  needs: ['alter-configs'],
  plan: ({ entries, validateOnly }) => {
    const mapping = byItem(entries, ({ entity, ops }) => {
      const resource = resourceOf(entity)
      if ('code' in resource) return resource
      const seen = new Set<string>()
      const twice = ops.find(({ key }) => seen.size === seen.add(key).size)
      if (twice !== undefined) return invalid(`the request changes ${twice.key} twice`)
      const changes = ops.map(({ key, value, remove }) => ({
        key,
        ...(!remove && { value: String(value) }),
      }))
      return { resource, changes }
    })
    return {
      operation: 'alter-configs',
      request: { resources: mapping.entries, validateOnly },
      next: (outcome) => ({
        response: {
          entries: mapping.spread(
            outcome,
            ({ resources }) => resources,
            ({ entity }, error) => ({
              ...errorFields(error && asKafka(error)),
              entity: inOrder(entity),
            }),
          ),
        },
      }),
    }
  },
})

/** Quotas are not configs in Kafka, so INVALID_CONFIG becomes INVALID_REQUEST. */
function asKafka({ code, message }: ItemError): ItemError {
  return { code: code === 'INVALID_CONFIG' ? 'INVALID_REQUEST' : code, message }
}

function resourceOf(entity: Entity): ConfigResource | ItemError {
  const names = new Map(entity.map(({ entityType, entityName }) => [entityType, entityName]))
  const unknown = [...names.keys()].find((type) => !isKnown(type))
  if (unknown !== undefined) return invalid(`unknown quota entity type ${unknown}`)
  if (names.size < entity.length) return invalid('the entity names a type twice')
  const empty = entity.find(({ entityName }) => entityName === '')
  if (empty !== undefined)
    return invalid(`a ${empty.entityType} must have a name, or null for the default`)
  const [user, clientId, ip] = types.map((type) => names.get(type))
  if (ip !== undefined) return names.size > 1 ? invalid(ipAlone) : { type: 'ip', name: ip ?? '' }
  if (user !== undefined)
    return {
      type: 'user',
      name: user ?? '',
      ...(clientId !== undefined && { clientId: clientId ?? '' }),
    }
  if (clientId !== undefined) return { type: 'client', name: clientId ?? '' }
  return invalid('the entity has no name')
}

function invalid(message: string): ItemError {
  return { code: 'INVALID_REQUEST', message }
}
