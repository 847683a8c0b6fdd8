/** Kafka's DescribeConfigs, AlterConfigs, IncrementalAlterConfigs and ListConfigResources APIs. */
import { type ItemError, type Outcome } from '../../../../core/api/error-code.ts'
import {
  type AlterConfigsRequest,
  type AlterConfigsResponse,
  type ConfigEntry,
  type ConfigResource,
  type DescribeConfigsResponse,
} from '../../../../core/api/cluster-admin.ts'
import { validateTopicName } from '../../../../core/api/topic-name.ts'
import { fromKafka } from '../../../../../config/kafka-names.ts'
import { editList } from '../../../../../config/list-edit.ts'
import { type Written } from '../../schema.ts'
import {
  alterConfigsApi,
  describeConfigsApi,
  incrementalAlterConfigsApi,
  listConfigResourcesApi,
} from '../../schemas/configs.ts'
import { hidden } from '../../../../../config/value.ts'
import { mapDistinctItems, mapItems } from '../item-mapping.ts'
import { isList, isShown, toController, toKafka, typeOf, kafkaEntries } from './config-names.ts'
import { errorFields, errorNumber, kafkaApi, type Step } from '../plan.ts'
import { protectionKey } from '../../../../../config/deletion-protection.ts'

interface NamedResource {
  readonly resourceType: number
  readonly resourceName: string
}

type ConfigChange = AlterConfigsRequest['resources'][number]['changes'][number]

const topicType = 2
const brokerType = 4
const loggerType = 8
const groupType = 32

/**
 * Resource types that have settings in Kafka but not in Sluice. Describing them returns nothing, and altering them
 * fails.
 */
const withoutSettings = new Map([
  [loggerType, 'broker loggers'],
  [16, 'client metrics'],
])

/** Kafka's `ConfigSource` codes. */
const sources: Readonly<Record<ConfigEntry['source'], number>> = {
  // In Kafka these entities have quotas, not configs, so their source is UNKNOWN.
  client: 0,
  user: 0,
  ip: 0,
  topic: 1,
  broker: 2,
  cluster: 3,
  static: 4,
  default: 5,
  group: 8,
}

const emptyName: ItemError = {
  code: 'INVALID_REQUEST',
  message: 'the resource name must not be empty',
}

/** Kafka represents cluster-wide defaults as a broker resource with an empty name. */
function resourceOf({ resourceType, resourceName }: NamedResource): ConfigResource | ItemError {
  if (resourceType === topicType) return { type: 'topic', name: resourceName }
  if (resourceType === groupType)
    return resourceName === '' ? emptyName : { type: 'group', name: resourceName }
  if (resourceType === brokerType) {
    return { type: resourceName === '' ? 'cluster' : 'broker', name: resourceName }
  }
  const what = withoutSettings.get(resourceType) ?? `resources of type ${resourceType}`
  const message = `${what} are not configurable: only topics (2), brokers (4) and groups (32) are`
  return { code: 'INVALID_REQUEST', message }
}

export const describeConfigs = kafkaApi(describeConfigsApi, {
  needs: ['describe-configs'],
  plan: ({ resources, includeSynonyms, includeDocumentation }) => {
    const mapping = mapItems(
      resources,
      (named): ConfigResource | ItemError =>
        (named.resourceType === topicType ? validateTopicName(named.resourceName) : undefined) ??
        resourceOf(named),
    )
    return {
      operation: 'describe-configs',
      request: { resources: mapping.entries },
      next: (outcome) => ({
        response: {
          results: mapping.mapResults(
            outcome,
            ({ resources: described }) => described,
            ({ resourceType, resourceName, configurationKeys }, error, described) => ({
              ...errorFields(withoutSettings.has(resourceType) ? undefined : error),
              resourceType,
              resourceName,
              configs: (described === undefined || error !== undefined
                ? []
                : kafkaEntries(described.resource.type, described.entries)
              )
                .filter(
                  (entry) => isShown(entry) || configurationKeys?.includes(entry.key) === true,
                )
                .map((entry) => entryFields(described?.resource.type ?? 'broker', entry))
                .filter(({ name }) => isRequested(configurationKeys, name))
                .toSorted(byName)
                .map(({ synonyms, documentation, ...entry }) => ({
                  ...entry,
                  synonyms: includeSynonyms ? synonyms : [],
                  documentation: includeDocumentation ? documentation : null,
                })),
            }),
          ),
        },
      }),
    }
  },
})

/** Sorts configs for responses. */
export function byName(left: { readonly name: string }, right: { readonly name: string }): number {
  return left.name < right.name ? -1 : 1
}

/** Both a null and an empty key list select all configs. */
function isRequested(keys: readonly string[] | null, name: string): boolean {
  return keys === null || keys.length === 0 || keys.includes(name)
}

type DescribedConfig = Required<
  Written<typeof describeConfigsApi.response>['results'][number]['configs'][number]
>

/** Converts a config entry to the fields of Kafka's responses. */
export function entryFields(type: ConfigResource['type'], entry: ConfigEntry): DescribedConfig {
  const { key, source, isReadOnly, doc, synonyms = [entry] } = entry
  const { name, value } = toKafka(type, key, entry.value)
  const isSensitive = value === hidden
  return {
    name,
    isSensitive,
    readOnly: isReadOnly,
    documentation: doc,
    value: isSensitive ? null : value,
    configSource: sources[source],
    configType: typeOf(type, key),
    synonyms: synonyms.map((synonym) => ({
      ...toKafka(synonym.source === 'topic' ? 'topic' : 'broker', synonym.key, synonym.value),
      ...(isSensitive && { value: null }),
      source: sources[synonym.source],
    })),
  }
}

interface RequestedConfig {
  readonly name: string
  readonly value: string | null
  /** Absent in the legacy API. */
  readonly configOperation?: number
}

interface AlteredResource extends NamedResource {
  /** Computes the changes from the current effective configs. */
  readonly changes: (
    current: readonly ConfigEntry[],
    type: ConfigResource['type'],
  ) => readonly ConfigChange[]
  /** Kafka names of the configs that the request appends to or subtracts from. */
  readonly listKeys?: readonly string[]
  /** The configs as the request lists them. */
  readonly configs: readonly RequestedConfig[]
}

interface AlterResponse {
  readonly responses: readonly (NamedResource & ReturnType<typeof errorFields>)[]
}

type AlteredEntry = Pick<AlteredResource, 'changes'> & { readonly resource: ConfigResource }

/** Alters configs. If the changes depend on the current values, it describes the resources first. */
function alter(
  resources: readonly AlteredResource[],
  options: { readonly validateOnly: boolean; readonly needsCurrent: boolean },
): Step<AlterResponse> {
  const nameOf = ({ resourceType, resourceName }: NamedResource): string =>
    `resource ${JSON.stringify(resourceName)} of type ${resourceType}`
  const mapping = mapDistinctItems(resources, nameOf, (altered): AlteredEntry | ItemError => {
    const resource = resourceOf(altered)
    if ('code' in resource) return resource
    if (resource.type === 'topic' && resource.name === '') return emptyName
    const ambiguous = rejectAmbiguous(altered.configs)
    if (ambiguous !== undefined) return ambiguous
    const nonListKey = altered.listKeys?.find((name) => !isList(resource.type, name))
    if (nonListKey === undefined) return { resource, changes: altered.changes }
    return {
      code: 'INVALID_CONFIG',
      message: `${nonListKey} is not a list: it can only be set or removed`,
    }
  })
  const respond = (outcome: Outcome<AlterConfigsResponse>): Step<AlterResponse> => {
    const errors = new Map(
      mapping.mapResults(
        outcome,
        ({ resources: altered }) => altered,
        (resource, error) => [nameOf(resource), error] as const,
      ),
    )
    const responses = resources.map(({ resourceType, resourceName }) => {
      const error = errors.get(nameOf({ resourceType, resourceName }))
      // A Kafka broker validates its own configs before the controller does, and has another code for them.
      const isOfBroker = resourceType === brokerType && error?.code === 'INVALID_CONFIG'
      return {
        ...errorFields(isOfBroker ? { ...error, code: 'INVALID_REQUEST' } : error),
        resourceType,
        resourceName,
      }
    })
    return { response: { responses } }
  }
  const apply = (current: DescribeConfigsResponse['resources']): Step<AlterResponse> => ({
    operation: 'alter-configs',
    request: {
      resources: mapping.entries.map(({ resource, changes }, index) => ({
        resource,
        changes: changes(current[index]?.entries ?? [], resource.type),
      })),
      validateOnly: options.validateOnly,
    },
    next: respond,
  })
  if (!options.needsCurrent) return apply([])
  return {
    operation: 'describe-configs',
    request: { resources: mapping.entries.map(({ resource }) => resource), isForUpdate: true },
    next: (outcome) => (outcome.ok ? apply(outcome.value.resources) : respond(outcome)),
  }
}

/** Rejects a key that is listed twice, and a null value that is not a deletion. */
function rejectAmbiguous(configs: readonly RequestedConfig[]): ItemError | undefined {
  const seen = new Set<string>()
  for (const { name, value, configOperation } of configs) {
    if (seen.has(name))
      return { code: 'INVALID_REQUEST', message: `${name} appears twice: list it once` }
    if (value === null && configOperation !== deleteOperation)
      return { code: 'INVALID_REQUEST', message: `${name} is null: give it a value, or delete it` }
    seen.add(name)
  }
  return undefined
}

/** The legacy, non-incremental API: configs that the request omits revert to their defaults, except deletion protection. */
export const alterConfigs = kafkaApi(alterConfigsApi, {
  needs: ['alter-configs', 'describe-configs'],
  plan: ({ resources, validateOnly }) =>
    alter(
      resources.map(({ configs, ...resource }) => ({
        ...resource,
        configs,
        changes: (current, type) => {
          const named = configs.map((config) => toController(type, config))
          const kept = new Set([
            protectionKey,
            ...configs.map((config) => fromKafka(type, config).name),
          ])
          const others = current.filter(({ key, source }) => source === type && !kept.has(key))
          return [
            ...others.map(({ key }) => ({ key })),
            ...named.map(({ name, value }) =>
              value === null ? { key: name } : { key: name, value },
            ),
          ]
        },
      })),
      { validateOnly, needsCurrent: true },
    ),
})

const deleteOperation = 1
const appendOperation = 2
const subtractOperation = 3

export const incrementalAlterConfigs = kafkaApi(incrementalAlterConfigsApi, {
  needs: ['alter-configs', 'describe-configs'],
  plan: ({ resources, validateOnly }) =>
    alter(
      resources.map(({ configs, ...resource }) => ({
        ...resource,
        configs,
        listKeys: configs
          .filter(({ configOperation }) => configOperation >= appendOperation)
          .map(({ name }) => name),
        changes: (current, type) =>
          configs.map((config) => {
            const { name: key, configOperation, value } = toController(type, config)
            if (configOperation === deleteOperation || value === null) return { key }
            if (configOperation < appendOperation) return { key, value }
            const edit =
              configOperation === subtractOperation ? { subtract: value } : { append: value }
            const entry = current.find((one) => one.key === key)
            const layers = entry === undefined ? [] : [entry, ...(entry.synonyms ?? [])]
            const inherited = layers.find(({ source }) => source !== type)?.value ?? ''
            return { key, value: editList(entry?.value ?? '', edit), inherited, ...edit }
          }),
      })),
      {
        validateOnly,
        needsCurrent: resources.some(({ configs }) =>
          configs.some(({ configOperation }) => configOperation >= appendOperation),
        ),
      },
    ),
})

export const listConfigResources = kafkaApi(listConfigResourcesApi, {
  needs: ['metadata'],
  plan: ({ resourceTypes }, { version, topics: names }) => {
    const knownTypes = [topicType, brokerType, groupType, ...withoutSettings.keys()]
    if (resourceTypes.some((type) => !knownTypes.includes(type)))
      return { response: { errorCode: errorNumber('UNSUPPORTED_VERSION'), configResources: [] } }
    // Version 0 lists only client metrics resources, which Sluice does not have.
    const isRequested = (type: number): boolean =>
      version > 0 && (resourceTypes.length === 0 || resourceTypes.includes(type))
    return {
      operation: 'metadata',
      request: { topics: isRequested(topicType) ? 'all' : 'none' },
      next: (outcome) => {
        if (!outcome.ok)
          return { response: { errorCode: errorNumber(outcome.code), configResources: [] } }
        const { topics, brokers } = outcome.value
        const groups = (isRequested(groupType) ? (names.configuredGroups?.() ?? []) : []).filter(
          (name) => names.rejectionTo?.('describe-configs', { type: 'group', name }) === undefined,
        )
        const named = [
          ...groups.map((resourceName) => ({ resourceName, resourceType: groupType })),
          ...topics.map(({ name }) => ({ resourceName: name, resourceType: topicType })),
          ...brokers.flatMap(({ id }) =>
            [brokerType, loggerType].map((resourceType) => ({
              resourceName: String(id),
              resourceType,
            })),
          ),
        ]
        const configResources = named.filter(({ resourceType }) => isRequested(resourceType))
        return { response: { errorCode: 0, configResources } }
      },
    }
  },
})
