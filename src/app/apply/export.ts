/** Writes a cluster's state as the file of `sluice apply`. The output is sorted, so that exports can be compared. */
import { aclKey, clusterName } from '../../protocol/core/security/acl.ts'
import { jsonKeyOrderKey, sortsJsonKeys } from '../../config/json-key-order.ts'
import { isOperationalKey, ownershipOf, type State } from './plan.ts'
import { aclFields, formatVersionMax, labelOf } from './spec.ts'

function sorted<T>(items: readonly T[], keyOf: (item: T) => string): readonly T[] {
  return items.toSorted((left, right) => (keyOf(left) < keyOf(right) ? -1 : 1))
}

export function exportState(state: State): object {
  const configs = sorted(state.configs, ({ resource }) => labelOf(resource)).flatMap(
    ({ resource, values }) => {
      const entries = sorted(Object.entries(values), ([key]) => key).filter(
        ([key]) => !isOperationalKey(key) && !(key === jsonKeyOrderKey && sortsJsonKeys(values)),
      )
      return entries.length === 0 ? [] : { ...resource, values: Object.fromEntries(entries) }
    },
  )
  const byName = (wanted: string): Map<string, object> =>
    new Map(configs.filter(({ type }) => type === wanted).map(({ name, values }) => [name, values]))
  const ownership = ownershipOf(state)
  const topicConfigs = byName('topic')
  const topics = sorted(state.topics, ({ name }) => name).filter(
    ({ name }) => !ownership.isManaged(name),
  )
  const acls = sorted(state.acls, aclKey).map(
    ({ principal, operation, resourceType, name, patternType, host, permission }) => ({
      principal,
      operations: [operation],
      [aclFields[resourceType]]: resourceType === 'cluster' && name === clusterName ? true : name,
      ...(patternType === 'prefixed' && { prefixed: true }),
      ...(host !== '*' && { host }),
      ...(permission === 'deny' && { deny: true }),
    }),
  )
  return {
    formatVersion: formatVersionMax,
    cluster: byName('cluster').get('') ?? {},
    brokers: Object.fromEntries(byName('broker')),
    topics: Object.fromEntries(
      topics.map(({ name, partitionCount, replicationFactor }) => [
        name,
        { partitions: partitionCount, replicationFactor, config: topicConfigs.get(name) },
      ]),
    ),
    groups: Object.fromEntries(byName('group')),
    users: Object.fromEntries(
      state.users.map(({ name }) => [name, { initialPassword: `\${env:${variableOf(name)}}` }]),
    ),
    ...(state.hasAuthorizer && { acls }),
    quotas: configs.flatMap(({ type, name, clientId, values }) =>
      ['user', 'client', 'ip'].includes(type)
        ? { clientId, [type === 'client' ? 'clientId' : type]: name, ...values }
        : [],
    ),
  }
}

/** Other characters are escaped, so that two users never share a variable. */
function variableOf(user: string): string {
  return `PASSWORD_${user.replaceAll(/[^A-Za-z0-9]/g, (one) => `_${one.charCodeAt(0).toString(16)}_`)}`
}
