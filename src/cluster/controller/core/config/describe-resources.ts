/** Handles DescribeResources, which `sluice apply` and `sluice export` use to read the cluster. */
import { type ConfigResource } from '../../../../protocol/core/api/cluster-admin.ts'
import {
  type DescribeResourcesRequest,
  type DescribeResourcesResponse,
} from '../../../../protocol/core/api/describe-resources.ts'
import { quotaEntityOf } from '../../../../config/client-quotas.ts'
import { rejectMirrorWrite } from '../../../metadata/core/image/read-only.ts'
import { targetReplicas } from '../../../metadata/core/image/reassignment.ts'
import { readJaasCredentials } from '../../../../protocol/core/security/jaas-config.ts'
import { constantTimeEqual } from '../../../../protocol/core/security/scram.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { type ClusterView, type Decision } from '../decision.ts'
import { superUsersOf } from '../security/acls.ts'
import { settingOf } from './check.ts'

export function decideDescribeResources(
  view: ClusterView,
  { checks }: DescribeResourcesRequest,
): Decision<DescribeResourcesResponse> {
  const { image } = view
  const { settings } = view.nodeConfig
  const nodeUser = readJaasCredentials(settings['sasl.jaas.config'])?.username
  return decided([], {
    topics: [...image.topics.values()].map(({ name, id, partitions }) => ({
      name,
      id,
      partitionCount: partitions.length,
      replicationFactor: partitions[0] === undefined ? 0 : targetReplicas(partitions[0]).length,
      isMirror: rejectMirrorWrite(image, id) !== undefined,
    })),
    configs: storedConfigs(view),
    credentials: checks.flatMap(({ name, mechanism, storedKey }) => {
      const stored = image.users.get(name)?.[mechanism]
      if (stored === undefined) return []
      const matches = constantTimeEqual(stored.storedKey, storedKey)
      return { name, mechanism, salt: stored.salt, iterations: stored.iterations, matches }
    }),
    reservedPrincipals: [
      ...superUsersOf(settings['super.users']),
      ...(nodeUser === undefined ? [] : [`User:${nodeUser}`]),
    ],
    auditTopic: settings['audit.log.topic'],
    hasAuthorizer: settings['authorizer.class.name'] !== '',
    allowsIfNoAcl: settings['allow.everyone.if.no.acl.found'],
    canDeleteTopics: settings['delete.topic.enable'],
  })
}

/** Omits the configs that no client can set, and those of unregistered brokers. */
function storedConfigs({ image }: ClusterView): DescribeResourcesResponse['configs'] {
  const brokers = new Set([...image.brokers.keys()].map(String))
  return [...image.configs.keys(), ...image.quotas.keys()].flatMap((key) => {
    const resource = quotaEntityOf(key) ?? resourceOf(key)
    if (resource === undefined || (resource.type === 'broker' && !brokers.has(resource.name)))
      return []
    const stored = Object.entries(image.configs.get(key) ?? image.quotas.get(key) ?? {})
    return {
      resource,
      values: Object.fromEntries(stored.filter(([name]) => settingOf(resource, name).ok)),
    }
  })
}

function resourceOf(key: string): ConfigResource | undefined {
  const type = (['topic', 'group', 'broker', 'cluster'] as const).find((one) =>
    key.startsWith(`${one}/`),
  )
  return type === undefined ? undefined : { type, name: key.slice(type.length + 1) }
}
