/**
 * Handles the requests about configs and feature levels. DescribeConfigs reads the latest image and this node's static
 * settings. Only a broker itself knows its static settings, so a request about another broker is rejected with that
 * broker's ID.
 */
import { unreachable } from '../../../../base/assert.ts'
import {
  type ConfigEntry,
  type ConfigResource,
  type DescribeConfigsRequest,
  type DescribeConfigsResponse,
  type AlterConfigsRequest,
  type AlterConfigsResponse,
} from '../../../../protocol/core/api/cluster-admin.ts'
import { type ItemError, type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { describeQuotas, quotaEntityOf } from '../../../../config/client-quotas.ts'
import { describeNodeConfig, describeTopicConfig } from '../../../../config/effective-config.ts'
import { describeGroupConfig } from '../../../../config/settings/group-settings.ts'
import { originalReplicas } from '../../../../cluster/metadata/core/image/reassignment.ts'
import { type BrokerDeps } from '../../broker-deps.ts'
import { type RequestContext } from '../../../../protocol/core/api/request-context.ts'
import { ignoredDoc } from '../../../../config/define.ts'
import { settingOf } from '../../../../cluster/controller/core/config/check.ts'
import { whenApplied } from '../catch-up.ts'
import { forward } from '../forward.ts'
import { type DescribeFeaturesResponse } from '../../../../protocol/core/api/features.ts'
import { describeFeatures as featuresOf } from '../../../../cluster/metadata/core/features.ts'

type ConfigDeps = Pick<BrokerDeps, 'metadata' | 'nodeConfig'>

const noBrokerId = -1

export function describeConfigs(
  deps: ConfigDeps,
  request: DescribeConfigsRequest,
): Outcome<DescribeConfigsResponse> {
  const requested = [...request.resources, ...entitiesOf(deps, request)]
  const resources = requested.map((resource) => {
    const described = describe(deps, resource)
    return 'code' in described
      ? { resource, error: described, entries: [] }
      : { resource, entries: described }
  })
  return { ok: true, value: { resources } }
}

/** Lists all entities with quotas, or only the client entities. An entity without a name is the default. */
function entitiesOf(
  { metadata }: ConfigDeps,
  { allClients, allQuotas }: DescribeConfigsRequest,
): readonly ConfigResource[] {
  if (allClients !== true && allQuotas !== true) return []
  const entities = [...metadata.current().quotas.keys()].flatMap((key) => quotaEntityOf(key) ?? [])
  return allQuotas === true ? entities : entities.filter(({ type }) => type === 'client')
}

function describe(deps: ConfigDeps, resource: ConfigResource): readonly ConfigEntry[] | ItemError {
  const image = deps.metadata.current()
  const { nodeId } = deps.nodeConfig
  switch (resource.type) {
    case 'topic': {
      const { name } = resource
      const topicId = image.topicIds.get(name)
      const topic = topicId === undefined ? undefined : image.topics.get(topicId)
      const [first] = topic?.partitions ?? []
      if (first === undefined)
        return { code: 'UNKNOWN_TOPIC_OR_PARTITION', message: `there is no topic ${name}` }
      const replicaCount = originalReplicas(first).length
      return describeTopicConfig(image, deps.nodeConfig, { name, replicaCount })
    }
    case 'broker':
      return resource.name === String(nodeId)
        ? describeNodeConfig(image, deps.nodeConfig)
        : {
            code: 'INVALID_REQUEST',
            message: `this is broker ${nodeId}: send the request to broker ${resource.name}`,
          }
    case 'cluster':
      // Only cluster-wide dynamic settings, with the values for a broker without overrides.
      return describeNodeConfig(image, { ...deps.nodeConfig, nodeId: noBrokerId }).filter(
        ({ isReadOnly }) => !isReadOnly,
      )
    case 'group':
      return describeGroupConfig(image, deps.nodeConfig, resource.name)
    case 'client':
    case 'user':
    case 'ip':
      return describeQuotas(image, { ...resource, type: resource.type })
    default:
      return unreachable(resource.type)
  }
}

/** Forwards AlterConfigs to the controller, and logs the configs that it accepted although they have no effect. */
export async function alterConfigs(
  deps: BrokerDeps,
  request: AlterConfigsRequest,
  context: RequestContext,
): Promise<Outcome<AlterConfigsResponse>> {
  const outcome = await forward(deps, 'alter-configs', request, context)
  if (!outcome.ok || request.validateOnly) return outcome
  const ignored = request.resources.flatMap(({ resource, changes }, index) => {
    if (outcome.value.resources[index]?.error !== undefined) return []
    return changes.flatMap(({ key, value }) => {
      const found = settingOf(resource, key)
      return value !== undefined && found.ok && found.setting.doc === ignoredDoc ? key : []
    })
  })
  if (ignored.length > 0)
    deps.ports.telemetry.log('warn', 'configs-ignored', {
      keys: [...new Set(ignored)],
      why: ignoredDoc,
    })
  // A share group's first fetch stores its start offset permanently, according to the leader's image.
  const hasGroup = request.resources.some(({ resource }) => resource.type === 'group')
  return hasGroup ? whenApplied(deps, outcome, context) : outcome
}

/** Handles DescribeFeatures: returns the cluster's feature levels from the latest image. */
export function describeFeatures(
  deps: Pick<BrokerDeps, 'metadata'>,
): Outcome<DescribeFeaturesResponse> {
  const image = deps.metadata.current()
  return { ok: true, value: { metadataOffset: image.offset, features: featuresOf(image) } }
}
