/**
 * DescribeClientQuotas and AlterClientQuotas. Kafka identifies a quota entity by its components: a user, a client ID,
 * both, or an IP address. A component with a null name is the default entity of its type.
 */
import {
  type ItemError,
  type Outcome,
  reject,
  type Rejection,
} from '../../../../core/api/error-code.ts'
import {
  type ConfigResource,
  type DescribeConfigsResponse,
} from '../../../../core/api/cluster-admin.ts'
import { type Read, type Written } from '../../schema.ts'
import { alterClientQuotasApi, describeClientQuotasApi } from '../../schemas/configs.ts'
import { mapDistinctItems } from '../item-mapping.ts'
import { errorFields, kafkaApi } from '../plan.ts'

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
    const rejection = validateFilter(filter)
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
  const matching = outcome.value.resources
    .filter(({ resource }) => matchesFilter(resource, filter))
    .toSorted((left, right) => componentsOf(left.resource).size - componentsOf(right.resource).size)
  return { ...errorFields(undefined), entries: matching.map(entryOf) }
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

function matchesFilter(resource: ConfigResource, { components, strict }: Filter): boolean {
  const entityComponents = componentsOf(resource)
  if (strict && entityComponents.size !== components.length) return false
  return components.every(({ entityType, matchType, match }) => {
    const name = entityComponents.get(entityType as ComponentType)
    if (name === undefined || matchType === matchAny) return name !== undefined
    return name === (match ?? '')
  })
}

/** Rejects the same invalid filters as Kafka. */
function validateFilter({ components }: Filter): Rejection | undefined {
  const named = components.map(({ entityType }) => entityType)
  for (const { entityType, matchType, match } of components) {
    if (entityType === '') return reject('INVALID_REQUEST', 'the entity type must not be empty')
    if (!isKnown(entityType))
      return reject('UNSUPPORTED_VERSION', `unknown quota entity type ${entityType}`)
    if (named.indexOf(entityType) !== named.lastIndexOf(entityType))
      return reject('INVALID_REQUEST', `the filter names ${entityType} twice`)
    const isValid = matchType === matchExact ? match !== null : match === null
    if (!isValid || ![matchExact, matchDefault, matchAny].includes(matchType))
      return reject('INVALID_REQUEST', `the filter by ${entityType} has match type ${matchType}`)
  }
  return named.includes('ip') && named.length > 1
    ? reject('INVALID_REQUEST', ipCombinationMessage)
    : undefined
}

const ipCombinationMessage = 'an IP quota cannot be combined with a user or a client ID'

function isKnown(type: string): type is ComponentType {
  return types.some((known) => known === type)
}

export const alterClientQuotas = kafkaApi(alterClientQuotasApi, {
  needs: ['alter-configs'],
  plan: ({ entries, validateOnly }) => {
    const nameOf = ({ entity }: { readonly entity: Entity }): string =>
      `entity ${JSON.stringify(inOrder(entity))}`
    const mapping = mapDistinctItems(entries, nameOf, ({ entity, ops }) => {
      const resource = resourceOf(entity)
      if ('code' in resource) return resource
      const seen = new Set<string>()
      const duplicate = ops.find(({ key }) => seen.size === seen.add(key).size)
      if (duplicate !== undefined) return invalid(`the request changes ${duplicate.key} twice`)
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
          entries: mapping.mapResults(
            outcome,
            ({ resources }) => resources,
            ({ entity }, error) => ({
              ...errorFields(error && toKafkaError(error)),
              entity: inOrder(entity),
            }),
          ),
        },
      }),
    }
  },
})

/** Quotas are not configs in Kafka, so INVALID_CONFIG becomes INVALID_REQUEST. */
function toKafkaError({ code, message }: ItemError): ItemError {
  return { code: code === 'INVALID_CONFIG' ? 'INVALID_REQUEST' : code, message }
}

function resourceOf(entity: Entity): ConfigResource | ItemError {
  const names = new Map(entity.map(({ entityType, entityName }) => [entityType, entityName]))
  const unknown = names.keys().find((type) => !isKnown(type))
  if (unknown !== undefined) return invalid(`unknown quota entity type ${unknown}`)
  if (names.size < entity.length) return invalid('the entity names a type twice')
  const empty = entity.find(({ entityName }) => entityName === '')
  if (empty !== undefined)
    return invalid(`a ${empty.entityType} must have a name, or null for the default`)
  const [user, clientId, ip] = types.map((type) => names.get(type))
  if (ip !== undefined)
    return names.size > 1 ? invalid(ipCombinationMessage) : { type: 'ip', name: ip ?? '' }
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
