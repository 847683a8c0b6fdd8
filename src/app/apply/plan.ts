/** Computes the changes that make a cluster match a `Spec`. Pure: it reads neither files nor the cluster. */
import { type ConfigResource } from '../../protocol/core/api/cluster-admin.ts'
import { type DescribeResourcesResponse } from '../../protocol/core/api/describe-resources.ts'
import { jsonKeyOrderKey } from '../../config/json-key-order.ts'
import { originsKey } from '../../config/record-origins.ts'
import { markerSettingOf } from '../../config/effective-config.ts'
import { validateAcl } from '../../cluster/controller/core/security/acls.ts'
import { type GroupFacts } from '../../cluster/ownership/core/evidence.ts'
import { deadLetterKey } from '../../cluster/ownership/core/names.ts'
import { TopicOwnership } from '../../cluster/ownership/core/topic-ownership.ts'
import { AclIndex } from '../../protocol/core/security/acl-index.ts'
import { type Acl, aclKey, formatAcl, requestOperations } from '../../protocol/core/security/acl.ts'
import { Scope } from './scope.ts'
import { type ConfigSpec, labelOf, sectionOf, type Spec, formatVersionMax } from './spec.ts'
import { type Line, lineError } from './yaml-tree.ts'
import { protectionKey } from '../../config/deletion-protection.ts'
import { featureSettingRules } from '../../features/settings.ts'

export interface State extends DescribeResourcesResponse {
  /** `isCurrent`: the user has the password that the file refers to. */
  readonly users: readonly { readonly name: string; readonly isCurrent: boolean }[]
  readonly acls: readonly Acl[]
  /** Undefined if a broker did not list its groups. */
  readonly groups: readonly GroupFacts[] | undefined
  /** What one broker's own configuration, or the default, gives each dynamic setting. Empty for an export. */
  readonly staticValues: Readonly<Record<string, string>>
}

type Action =
  | { readonly type: 'create-topic' | 'add-partitions'; readonly topic: ConfigSpec }
  | {
      readonly type: 'configure'
      readonly resource: ConfigResource
      readonly changes: readonly { readonly key: string; readonly value?: string }[]
    }
  | { readonly type: 'delete-topic'; readonly name: string; readonly id: string }
  | { readonly type: 'set-user' | 'delete-user'; readonly name: string }
  | { readonly type: 'add-acl' | 'delete-acl'; readonly acl: Acl }

/** `text` has one line per difference, which starts with `+`, `~` or `-`. */
export type Change = Action & { readonly line: Line; readonly text: readonly string[] }

/** Settings that reassignments, drains, restores and the controller maintain. They are neither exported nor pruned. */
export function isOperationalKey(key: string): boolean {
  return (
    /\.replication\.throttled\.|^cordoned\.log\.dirs$/.test(key) ||
    key === originsKey ||
    featureSettingRules.some(({ stateKeys = [] }) => stateKeys.includes(key)) ||
    markerSettingOf(key) !== undefined
  )
}

/** Managed topics are neither exported nor pruned on their own. */
export function ownershipOf({ topics, configs, groups, auditTopic }: State): TopicOwnership {
  const stored = new Map(configs.map(({ resource, values }) => [labelOf(resource), values]))
  return new TopicOwnership({
    topics: topics.map(({ name, isMirror }) => ({
      name,
      isMirror,
      configs: stored.get(labelOf({ type: 'topic', name })) ?? {},
    })),
    groups,
    auditTopic,
  })
}

/** Throws for a difference that no change can remove. */
export function planChanges(
  spec: Spec,
  state: State,
  prunes: boolean,
  scope = new Scope(),
): readonly Change[] {
  scope.requireContains(spec)
  const changes = [
    ...planTopics(spec, state),
    ...planConfigs(spec, state, prunes, scope),
    ...planAccess(spec, state),
  ]
  return prunes ? [...changes, ...planDeletions(spec, state, scope)] : changes
}

function planTopics(spec: Spec, state: State): readonly Change[] {
  const existing = new Map(state.topics.map((topic) => [topic.name, topic]))
  return spec.configs
    .filter(({ resource }) => resource.type === 'topic')
    .flatMap((topic): Change[] => {
      const {
        line,
        resource: { name },
        partitionCount,
        replicationFactor,
      } = topic
      const now = existing.get(name)
      if (now === undefined) {
        const size = `${partitionCount ?? 'default'} partitions, replication factor ${replicationFactor ?? 'default'}`
        const values = Object.entries(topic.values).map(([key, value]) => `, ${key}=${value}`)
        return [
          {
            type: 'create-topic',
            topic,
            line,
            text: [`+ topic ${name}: ${size}${values.join('')}`],
          },
        ]
      }
      if (replicationFactor !== undefined && replicationFactor !== now.replicationFactor)
        throw lineError(
          line,
          `topic ${name} has replication factor ${now.replicationFactor}, not ${replicationFactor}. Change it first: sluice reassign --help`,
        )
      if (partitionCount === undefined || partitionCount === now.partitionCount) return []
      if (partitionCount < now.partitionCount)
        throw lineError(
          line,
          `topic ${name} has ${now.partitionCount} partitions, which cannot be reduced to ${partitionCount}.`,
        )
      return [
        {
          type: 'add-partitions',
          topic,
          line,
          text: [
            `~ topic ${name}: ${now.partitionCount} -> ${partitionCount} partitions (keys may move)`,
          ],
        },
      ]
    })
}

function planConfigs(spec: Spec, state: State, prunes: boolean, scope: Scope): readonly Change[] {
  const stored = new Map(state.configs.map(({ resource, values }) => [labelOf(resource), values]))
  const declared = new Set(spec.configs.map(({ resource }) => labelOf(resource)))
  const topics = new Set(state.topics.map(({ name }) => name))
  const undeclared = state.configs.flatMap(({ resource }): ConfigSpec[] => {
    if (!scope.hasResource(resource)) return []
    const line = spec.sections.get(sectionOf[resource.type])?.line
    return line === undefined || resource.type === 'topic' || declared.has(labelOf(resource))
      ? []
      : [{ line, resource, values: {} }]
  })
  return [...spec.configs, ...undeclared].flatMap(({ line, resource, values }): Change[] => {
    if (resource.type === 'topic' && !topics.has(resource.name)) return []
    const label = labelOf(resource)
    const now = stored.get(label) ?? {}
    const set = Object.entries(values).filter(([key, value]) => now[key] !== value)
    // Omitting the protection must not lift it, or the next prune could delete the topic.
    const isKept = (key: string): boolean =>
      isOperationalKey(key) ||
      key === jsonKeyOrderKey ||
      (key === protectionKey && now[key] === 'true')
    const unset = Object.keys(now).filter((key) => prunes && !(key in values) && !isKept(key))
    const changes = [
      ...set.map(([key, value]) => ({ key, value })),
      ...unset.map((key) => ({ key })),
    ]
    const text = [
      ...set.map(([key, value]) => `~ ${label}: ${key} ${now[key] ?? '(unset)'} -> ${value}`),
      ...unset.map((key) => `- ${label}: ${key}=${now[key] ?? ''}`),
    ]
    return changes.length === 0 ? [] : [{ type: 'configure', resource, changes, line, text }]
  })
}

function planAccess(spec: Spec, state: State): readonly Change[] {
  const changes: Change[] = []
  const users = new Map(state.users.map((user) => [user.name, user]))
  for (const { name, line, isInitial } of spec.users) {
    const now = users.get(name)
    if (now === undefined || !(isInitial || now.isCurrent))
      changes.push({
        type: 'set-user',
        name,
        line,
        text: [now ? `~ user ${name}: password` : `+ user ${name}`],
      })
  }
  const keys = new Set(state.acls.map(aclKey))
  for (const { acl, line } of spec.acls) {
    if (keys.has(aclKey(acl))) continue
    keys.add(aclKey(acl))
    const rejection = validateAcl(acl)
    if (rejection !== undefined) throw lineError(line, rejection.message)
    changes.push({ type: 'add-acl', acl, line, text: [`+ acl ${formatAcl(acl)}`] })
  }
  return changes
}

/** The topics that a prune keeps only because a file lacks `formatVersion`. */
export function topicsKeptByFormat(spec: Spec, state: State, scope: Scope): readonly string[] {
  const deletedAt = (formatVersion: number): readonly string[] =>
    planDeletions({ ...spec, formatVersion }, state, scope).flatMap((change) =>
      change.type === 'delete-topic' ? change.name : [],
    )
  const deleted = new Set(deletedAt(spec.formatVersion))
  return deletedAt(formatVersionMax).filter((name) => !deleted.has(name))
}

function planDeletions(spec: Spec, state: State, scope: Scope): readonly Change[] {
  const changes: Change[] = []
  const add = (section: string, action: Action, what: string): void => {
    const line = spec.sections.get(section)?.line
    if (line !== undefined) changes.push({ ...action, line, text: [`- ${what}`] })
  }
  const unmanaged = state.configs.filter(
    ({ resource }) => !spec.sections.has('groups') || !scope.hasResource(resource),
  )
  const kept = new Set([
    state.auditTopic,
    ...(spec.formatVersion === 1 ? topicsKeptBySuffix(state.topics) : []),
    ...spec.configs.flatMap(({ resource }) => (resource.type === 'topic' ? resource.name : [])),
    ...[...spec.configs, ...unmanaged].map(({ values }) => values[deadLetterKey]),
  ])
  const isKept = (name: string): boolean =>
    kept.has(name) ||
    !scope.hasName(name) ||
    ['_*', ...spec.keepTopics].some((one) =>
      one.endsWith('*') ? name.startsWith(one.slice(0, -1)) : one === name,
    )
  const ownership = ownershipOf(state)
  const pruned = ownership.deletedWith(
    state.topics.flatMap(({ name }) => (isKept(name) || ownership.isManaged(name) ? [] : name)),
    isKept,
  )
  for (const { name, id } of state.topics)
    if (pruned.has(name))
      add('topics', { type: 'delete-topic', name, id }, `topic ${name} and its records (ID ${id})`)
  const users = new Set(spec.users.map(({ name }) => name))
  for (const { name } of state.users)
    if (
      !users.has(name) &&
      scope.hasName(name) &&
      !state.reservedPrincipals.includes(`User:${name}`)
    )
      add('users', { type: 'delete-user', name }, `user ${name}`)
  const acls = new Set(spec.acls.map(({ acl }) => aclKey(acl)))
  for (const acl of state.acls)
    if (
      !acls.has(aclKey(acl)) &&
      scope.hasAcl(acl) &&
      acl.operation !== 'cluster-action' &&
      !state.reservedPrincipals.includes(acl.principal)
    )
      add('acls', { type: 'delete-acl', acl }, `acl ${formatAcl(acl)}`)
  return changes
}

/** Describes the access that the caller, a super user or the nodes would lose. `login` is the caller's SCRAM user. */
export function lockoutsOf(
  changes: readonly Change[],
  state: State,
  login: string | undefined,
): readonly string[] {
  const found = new Set<string>()
  const after = new Map(state.acls.map((acl) => [aclKey(acl), acl]))
  for (const change of changes) {
    if (change.type === 'add-acl') after.set(aclKey(change.acl), change.acl)
    if (change.type === 'delete-acl') after.delete(aclKey(change.acl))
    if (change.type === 'delete-user' && change.name === login)
      found.add(`Your user ${login} is deleted.`)
    if (
      change.type === 'set-user' &&
      state.users.some(({ name }) => name === change.name) &&
      (change.name === login || state.reservedPrincipals.includes(`User:${change.name}`))
    )
      found.add(`The password of ${change.name} changes, which you or the nodes may use.`)
  }
  const { caller } = state
  if (caller === undefined) return [...found]
  // If the caller's host is unknown, any deny ACL may apply to it.
  const later = new AclIndex(
    [...after.values()].map((acl) =>
      caller.host === '' && acl.permission === 'deny' ? { ...acl, host: '*' } : acl,
    ),
  )
  const now = new AclIndex(state.acls)
  const allowed = state.allowsIfNoAcl ? ['allowed', 'none'] : ['allowed']
  for (const { resourceType: type, name } of [...state.acls, ...after.values()]) {
    const lost = requestOperations.filter(
      (one) =>
        allowed.includes(now.decide(caller, one, { type, name })) &&
        !allowed.includes(later.decide(caller, one, { type, name })),
    )
    if (lost.length > 0)
      found.add(`You (${caller.principal}) lose ${lost.join(', ')} on ${type} ${name}.`)
  }
  return [...found]
}

const suffixPattern =
  /\..+\.retry$|\.settled$|-(changelog|repartition|subscription-(registration|response)-topic)$/

/**
 * The names that releases up to 0.3.3 took for a feature's topics, and neither exported nor pruned. A file of
 * `formatVersion` 1 may omit such a topic without meaning to delete it. This rule is frozen: `cluster/ownership/core` has today's.
 */
function topicsKeptBySuffix(topics: readonly { readonly name: string }[]): readonly string[] {
  const names = new Set(topics.map(({ name }) => name))
  return [...names].filter((name) => {
    const join = /^(.+)-(subscriptions|answers)$/.exec(name)?.[1]
    if (join === undefined) return suffixPattern.test(name)
    return names.has(`${join}-subscriptions`) && names.has(`${join}-answers`)
  })
}
