/**
 * Wraps a request handler with the `permission` of each operation. The handler receives only the authorized part
 * of a request, and the caller gets errors for the rest.
 */
import { type TopicId } from '../../base/id.ts'
import { findListener } from '../../base/listener-name.ts'
import { type Apis, type ApiName, operationOf } from '../../protocol/core/api/apis.ts'
import { reject, type ItemError, type Outcome } from '../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import { type TopicNames } from '../../protocol/core/api/topic-names.ts'
import { groupResourcePrefix } from '../../config/settings/group-settings.ts'
import { deniedItems } from '../../cluster/access/core/audit.ts'
import { type Authorizer } from '../../cluster/access/core/authorizer.ts'
import { type AllowedPart } from '../../protocol/core/api/guards.ts'
import { type MetadataImage } from '../../cluster/metadata/core/image/image.ts'
import { type RequestHandler } from '../../ports/request-handler.ts'
import { type MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'

export type Caller = Pick<RequestContext, 'principal' | 'peer' | 'clientId'>

export interface AuthorizationState {
  readonly authorizer: Authorizer
  /** Whether this node has loaded the current ACLs. */
  readonly isReady: () => boolean
}

/** Returns `handler` itself if authorization is disabled. `onDenied` gets the error of each denied request or item. */
export function authorized(
  handler: RequestHandler,
  authorization: AuthorizationState | undefined,
  onDenied: (error: ItemError) => void = () => undefined,
): RequestHandler {
  if (authorization === undefined) return handler
  const { authorizer, isReady } = authorization
  return {
    // There is no `await` between the check and the call, so requests keep their arrival order.
    handle: <A extends ApiName>(
      api: A,
      request: Apis[A]['request'],
      context: RequestContext,
    ): PromiseLike<Outcome<Apis[A]['response']>> => {
      const access = authorizer.accessOf(context.principal, context.peer)
      if (access === undefined) return handler.handle(api, request, context)
      if (!isReady())
        return Promise.resolve(
          reject('NOT_READY', 'This node is starting and has not loaded the ACLs yet.'),
        )
      const decision = operationOf(api).permission(access, request)
      if (decision === undefined) return handler.handle(api, request, context)
      if (!('code' in decision))
        return handleAllowedPart({ handler, onDenied }, api, decision, context)
      onDenied(decision)
      return Promise.resolve(decision)
    },
  }
}

/** Remembers what `find` returns for existing topics until the set of topics changes, because the image hashes a key in JavaScript. */
function topicLookup<T>(
  images: MetadataPublisher,
  find: (image: MetadataImage, key: string) => T | undefined,
): (key: string) => T | undefined {
  const known = new Map<string, T>()
  let source: unknown
  return (key) => {
    const image = images.current()
    if (image.topicIds !== source) known.clear()
    source = image.topicIds
    const remembered = known.get(key)
    if (remembered !== undefined) return remembered
    const found = find(image, key)
    if (found !== undefined) known.set(key, found)
    return found
  }
}

/** Looks up topics in the latest metadata image, for the clients of a listener. */
export function topicNamesOf(images: MetadataPublisher, listener: string): TopicNames {
  return {
    idOf: topicLookup(images, ({ topicIds }, name) => topicIds.get(name)),
    nameOf: topicLookup(images, ({ topics }, id) => topics.get(id as TopicId)?.name),
    partitionCountOf: (name) => {
      const { topicIds, topics } = images.current()
      const id = topicIds.get(name)
      return id === undefined ? 0 : (topics.get(id)?.partitions.length ?? 0)
    },
    leaderOf: (id, partition) => {
      const { topics, brokers } = images.current()
      const registration = topics.get(id)?.partitions[partition]
      if (registration?.leader === undefined) return undefined
      const { leader: nodeId, leaderEpoch } = registration
      const broker = brokers.get(nodeId)
      if (broker === undefined || broker.isFenced) return undefined
      const found = findListener(broker.endpoints, listener)
      if (found === undefined) return undefined
      const endpoint = { nodeId, host: found.host, port: found.port, rack: broker.rack ?? null }
      return { leaderEpoch, endpoint }
    },
    configuredGroups: () =>
      [...images.current().configs.keys()]
        .filter((resource) => resource.startsWith(groupResourcePrefix))
        .map((resource) => resource.slice(groupResourcePrefix.length)),
  }
}

/**
 * Returns each caller's view of the topic names. A topic that the caller may not describe is denied by name, whether or
 * not it exists.
 */
export function topicsVisibleTo(
  names: TopicNames,
  { authorizer }: AuthorizationState,
  onDenied: (caller: Caller, rejection: ItemError) => void,
): (caller: Caller) => TopicNames {
  return (caller) => {
    const access = authorizer.accessOf(caller.principal, caller.peer)
    if (access === undefined) return names
    return {
      ...names,
      rejectionTo: (operation, resource) => access.denial(operation, resource),
      onDenied: (rejection) => {
        onDenied(caller, rejection)
      },
    }
  }
}

async function handleAllowedPart<A extends ApiName>(
  {
    handler,
    onDenied,
  }: { readonly handler: RequestHandler; readonly onDenied: (error: ItemError) => void },
  api: A,
  { request, complete, redact }: AllowedPart<Apis[A]['request'], Apis[A]['response']>,
  context: RequestContext,
): Promise<Outcome<Apis[A]['response']>> {
  const outcome = request && (await handler.handle(api, request, context))
  if (outcome?.ok === false) return redact?.(outcome) ?? outcome
  const value = complete(outcome?.value)
  for (const error of deniedItems(value)) onDenied(error)
  return { ok: true, value }
}
