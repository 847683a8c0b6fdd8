/** DescribeResources: one consistent view of the topics and stored configs, from the active controller. */
import { scramMechanisms } from '../security/scram.ts'
import { configResource } from './cluster-admin.ts'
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

const mechanism = enumOf(scramMechanisms)

export const describeResources = {
  /** Each check compares a key with a user's credential. An empty key only obtains the salt. */
  request: shape({ checks: list(shape({ name: text, mechanism, storedKey: copiedBytes })) }),
  response: shape({
    topics: list(
      shape({
        name: text,
        id: topicId,
        partitionCount: count,
        replicationFactor: count,
        isMirror: flag,
      }),
    ),
    /** Values as stored. In contrast, DescribeConfigs reports effective values. */
    configs: list(shape({ resource: configResource, values: dictionary(text) })),
    /** The checks of credentials that exist. */
    credentials: list(
      shape({ name: text, mechanism, salt: copiedBytes, iterations: count, matches: flag }),
    ),
    /** The super users and the principal with which nodes authenticate. */
    reservedPrincipals: list(text),
    auditTopic: text,
    hasAuthorizer: flag,
    allowsIfNoAcl: flag,
    canDeleteTopics: flag,
    /** Absent if ACLs do not restrict the caller. `host` is empty while no ACL names a host. */
    caller: optional(shape({ principal: text, host: text })),
  }),
}
export type DescribeResourcesRequest = Value<typeof describeResources.request>
export type DescribeResourcesResponse = Value<typeof describeResources.response>
