/** Authorization guards for the topic, config and cluster APIs. */
import { type ConfigResource } from '../../../../protocol/core/api/cluster-admin.ts'
import { type ItemError, type Rejection, reject } from '../../../../protocol/core/api/error-code.ts'
import { type HealthProblem } from '../../../../protocol/core/api/health.ts'
import { present } from '../../../../base/assert.ts'
import { type RequestOperation, clusterName } from '../../../../protocol/core/security/acl.ts'
import { type Access } from '../authorizer.ts'
import { type Guard, mayDescribe, needsCluster, splitAllowed } from './guard.ts'

const createOnCluster = needsCluster('create')

/** The caller learns of every problem, but not of the names or causes that concern topics that it may not describe. */
export const describeHealth: Guard<'describe-health'> = (access, request) => {
  const redacted = ({ topics, detail, ...problem }: HealthProblem): HealthProblem => {
    const visible = topics.filter((name) => mayDescribe(access, 'topic', name))
    const showsDetail = detail !== undefined && visible.length === topics.length
    return { ...problem, topics: visible, ...(showsDetail && { detail }) }
  }
  return (
    needsCluster('describe')(access) ?? {
      request,
      complete: (response) => {
        const { duties, ...rest } = requireResponse(response)
        return {
          ...rest,
          duties: duties.map(({ duty, problems }) => ({ duty, problems: problems.map(redacted) })),
        }
      },
    }
  )
}

/**
 * Topics that the caller may not describe are omitted from a list of all topics, and get an error if requested by name.
 */
export const metadata: Guard<'metadata'> = (access, request) => {
  const { topics } = request
  if (topics === 'none') return undefined
  if (topics === 'all') {
    return {
      request,
      complete: (response) => ({
        ...requireResponse(response),
        topics: requireResponse(response).topics.filter(
          ({ id }) => id !== undefined && access.denialByTopicId('describe', id) === undefined,
        ),
      }),
    }
  }
  const hidden = (name: string): Rejection | undefined =>
    access.denial('describe', { type: 'topic', name })
  // A request auto-creates either all of its missing topics or none. If the caller may create some of them, the others
  // are removed from the request and get their error here.
  const createsSome =
    request.createsNothing !== true &&
    topics.some((name) => access.mayCreate(name) && hidden(name) === undefined)
  const notCreatable = (name: string): Rejection | undefined =>
    createsSome && access.denialToCreate(name) !== undefined
      ? reject('UNKNOWN_TOPIC_OR_PARTITION', `there is no topic ${name}`)
      : undefined
  const split = splitAllowed(
    topics,
    (name) => hidden(name) ?? notCreatable(name),
    (name, error) => ({ name, error, partitions: [] }),
  )
  const allowed = split?.allowed ?? topics
  const createsNothing = allowed.some((name) => access.denialToCreate(name) !== undefined)
  return {
    request: { ...request, topics: allowed, ...(createsNothing && { createsNothing }) },
    complete: (response) => {
      const described = requireResponse(response)
      return { ...described, topics: split?.merge(described.topics) ?? described.topics }
    },
  }
}

/** The metadata request is always executed, because any caller may see the brokers. So there is always a response. */
function requireResponse<T>(response: T | undefined): T {
  return present(response, 'a response to the allowed part of the request')
}

interface NamedItem {
  readonly name: string
}

function deniedByName(
  { name }: NamedItem,
  error: ItemError,
): NamedItem & { readonly error: ItemError } {
  return { name, error }
}

export const createTopics: Guard<'create-topics'> = (access, request) => {
  if (createOnCluster(access) === undefined) return undefined
  const split = splitAllowed(request.topics, topicsNeed(access, 'create'), deniedByName)
  if (split === undefined) return undefined
  const { allowed, merge } = split
  return {
    ...(allowed.length > 0 && { request: { ...request, topics: allowed } }),
    complete: (response) => ({ topics: merge(response?.topics ?? []) }),
  }
}

export const createPartitions: Guard<'create-partitions'> = (access, request) => {
  const split = splitAllowed(request.topics, topicsNeed(access, 'alter'), deniedByName)
  if (split === undefined) return undefined
  const { allowed, merge } = split
  return {
    ...(allowed.length > 0 && { request: { ...request, topics: allowed } }),
    complete: (response) => ({ ...response, topics: merge(response?.topics ?? []) }),
  }
}

export const deleteTopics: Guard<'delete-topics'> = (access, request) => {
  const authorize = topicsNeed(access, 'delete')
  const split = splitAllowed(
    request.names,
    (name) => authorize({ name }),
    (name, error) => deniedByName({ name }, error),
  )
  if (split === undefined) return undefined
  const { allowed, merge } = split
  return {
    ...(allowed.length > 0 && { request: { ...request, names: allowed } }),
    complete: (response) => ({ topics: merge(response?.topics ?? []) }),
  }
}

function topicsNeed(
  access: Access,
  operation: RequestOperation,
): (topic: NamedItem) => Rejection | undefined {
  return ({ name }) => access.denial(operation, { type: 'topic', name })
}

/** Broker, client and cluster configs are authorized against the cluster resource. */
function configsNeed(
  access: Access,
  operation: RequestOperation,
): (resource: ConfigResource) => Rejection | undefined {
  return ({ type, name }) =>
    type === 'topic' || type === 'group'
      ? access.denial(operation, { type, name })
      : access.denial(operation, { type: 'cluster', name: clusterName })
}

export const alterConfigs: Guard<'alter-configs'> = (access, request) => {
  const authorize = configsNeed(access, 'alter-configs')
  const split = splitAllowed(
    request.resources,
    ({ resource }) => authorize(resource),
    ({ resource }, error) => ({ resource, error }),
  )
  if (split === undefined) return undefined
  const { allowed, merge } = split
  return {
    ...(allowed.length > 0 && { request: { ...request, resources: allowed } }),
    complete: (response) => ({ resources: merge(response?.resources ?? []) }),
  }
}

export const describeConfigs: Guard<'describe-configs'> = (access, request) => {
  const authorize = configsNeed(access, 'describe-configs')
  const requestsQuotas = request.allClients === true || request.allQuotas === true
  const quotaDenial = requestsQuotas ? authorize({ type: 'client', name: '' }) : undefined
  if (quotaDenial !== undefined) return quotaDenial
  const split = splitAllowed(request.resources, authorize, (resource, error) => ({
    resource,
    error,
    entries: [],
  }))
  if (split === undefined) return undefined
  const { allowed, merge } = split
  const hasWork = allowed.length > 0 || requestsQuotas
  return {
    ...(hasWork && { request: { ...request, resources: allowed } }),
    complete: (response) => ({ resources: merge(response?.resources ?? []) }),
  }
}

/** Checking a credential confirms a password, so it needs the permission that could also replace the password. */
export const describeResources: Guard<'describe-resources'> = (access, request) => {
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
}

/** Reading the history of a resource requires Describe on that resource. */
export const explain: Guard<'explain'> = (access, { type, name }) => {
  if (type === 'topic' || type === 'group') return access.denial('describe', { type, name })
  const resource =
    type === 'transaction'
      ? ({ type: 'transactional-id', name } as const)
      : ({ type: 'cluster', name: clusterName } as const)
  return access.denial('describe', resource)
}

/**
 * Any caller may query its own permissions. The guard builds the entire response, because the broker's handler would
 * report everything as allowed.
 */
export const checkRights: Guard<'check-rights'> = (access, { rights }) => ({
  complete: () => ({
    results: rights.map(({ operation, resourceType: type, name }) => {
      const denial = access.denial(operation, { type, name })
      if (denial === undefined) return {}
      const { code, message } = denial
      return { error: { code, message } }
    }),
  }),
})
