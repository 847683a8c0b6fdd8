/** DescribeResources: one consistent view of the topics and stored configs, from the active controller. */
import { scramMechanisms } from '../security/scram.ts'
import { configResource, type ConfigResource, topicsNeed, configsNeed } from './cluster-admin.ts'
import {
  copiedBytes,
  count,
  dictionary,
  enumOf,
  flag,
  list,
  optional,
  shape,
  text,
  topicId,
  type Value,
} from './shape.ts'
import { needsCluster, requireResponse } from './guards.ts'
import { defineOperation } from './operation.ts'

const mechanism = enumOf(scramMechanisms)

export const describeResources = defineOperation({
  service: 'Cluster',
  handledBy: 'active-controller',
  viaBrokers: true,
  isRead: true,
  /** Each check compares a key with a user's credential. An empty key only obtains the salt. */
  request: shape({
    /** Credentials to compare. Requires Alter on the cluster. */
    checks: list(
      shape({
        name: text,
        mechanism,
        /** Empty to obtain only the salt. */
        storedKey: copiedBytes,
      }),
    ),
  }),
  response: shape({
    topics: list(
      shape({
        name: text,
        id: topicId,
        partitionCount: count,
        /** The target replica count of partition 0. */
        replicationFactor: count,
        /** Whether it is a read-only mirror topic. */
        isMirror: flag,
      }),
    ),
    /** Values as stored. In contrast, DescribeConfigs reports effective values. */
    configs: list(shape({ resource: configResource, values: dictionary(text) })),
    /** The checks of credentials that exist. */
    credentials: list(
      shape({
        name: text,
        mechanism,
        salt: copiedBytes,
        /** The SCRAM iteration count. */
        iterations: count,
        /** Whether the key is the stored one. */
        matches: flag,
      }),
    ),
    /** The super users and the principal with which nodes authenticate. */
    reservedPrincipals: list(text),
    auditTopic: text,
    /** Whether ACLs are enforced. */
    hasAuthorizer: flag,
    /** allow.everyone.if.no.acl.found. */
    allowsIfNoAcl: flag,
    /** delete.topic.enable. */
    canDeleteTopics: flag,
    /** Absent if ACLs do not restrict the caller. `host` is empty while no ACL names a host. */
    caller: optional(
      shape({
        principal: text,
        /** Empty while no ACL names a host. */
        host: text,
      }),
    ),
  }),
  // Checking a credential confirms a password, so it needs the permission that could also replace the password.
  permission: (access, request) => {
    const denial =
      needsCluster('describe-configs')(access) ??
      (request.checks.length > 0 ? needsCluster('alter')(access) : undefined)
    if (denial !== undefined) return denial
    const isVisible = (resource: ConfigResource): boolean =>
      configsNeed(access, 'describe-configs')(resource) === undefined &&
      (resource.type !== 'topic' || topicsNeed(access, 'describe')(resource) === undefined)
    return {
      request,
      complete: (response) => {
        const all = requireResponse(response)
        const topics = all.topics.filter(({ name }) => isVisible({ type: 'topic', name }))
        const configs = all.configs.filter(({ resource }) => isVisible(resource))
        return { ...all, topics, configs, caller: access.caller }
      },
    }
  },
})
export type DescribeResourcesRequest = Value<typeof describeResources.request>
export type DescribeResourcesResponse = Value<typeof describeResources.response>
