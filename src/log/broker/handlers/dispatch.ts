/**
 * Dispatches each request to its handler or forwards it to the controller, like Kafka's KafkaApis. The table in
 * `protocol/core/api/apis.ts` decides which. The operations of a feature have their handlers in its service. The few
 * that take only some lines are here.
 */
import {
  type ApiName,
  type Apis,
  apisHandledBy,
  apiNames,
  operationOf,
  type BrokerApi,
} from '../../../protocol/core/api/apis.ts'
import { reject, type Outcome } from '../../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { type GroupApi } from '../../coordinators/group-feature.ts'
import { type TransactionApi } from '../../coordinators/transaction-coordinator.ts'
import { PendingResponse } from '../../../ports/pending-response.ts'
import { guardKeyedState } from './admin/keyed-state.ts'
import { deleteRecords } from './admin/delete-records.ts'
import { deleteTopics } from './admin/delete-topics.ts'
import { catchUp, requireCurrent, whenApplied } from './catch-up.ts'
import { describeConfigs, alterConfigs, describeFeatures } from './admin/configs.ts'
import { describeProducers } from './admin/hanging-transactions.ts'
import { explain, describeHealth } from './admin/diagnostics.ts'
import { fetch, replicaFetch } from './fetch.ts'
import { findCoordinator, withAwaitedBrokers } from './find-coordinator.ts'
import { followCoordinator, type FollowedApi } from './follow-coordinator.ts'
import { forward } from './forward.ts'
import { listOffsets, offsetForLeaderEpoch } from './list-offsets.ts'
import { type HandlerDeps } from './handler-deps.ts'
import { alterReplicaLogDirs, describeLogDirs } from './admin/log-dirs.ts'
import { metadata } from './metadata.ts'
import { produce } from './produce.ts'
import { fetchWithReserve, withReserve } from './purgatory-reserve.ts'
import { writeTransactionMarkers } from './write-transaction-markers.ts'
import { fetchOffsets, rejectIfDeleted } from './group-offsets.ts'
import { serveRange } from '../../repair/serve-range.ts'
import { assert } from '../../../base/assert.ts'
import { type BrokerServices } from '../broker-services.ts'
import { partitionIndex, type PartitionIndex } from '../../../base/id.ts'
import { type MetadataImage } from '../../../cluster/metadata/core/image/image.ts'
import { type PartitionId } from '../../partitions/core/fetch-session.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import {
  shortLivedProducerIdMin,
  type InitProducerIdResponse,
} from '../../../protocol/core/api/producer-ids.ts'
import {
  type ProbeBrokerRequest,
  type ProbeBrokerResponse,
  probePaddingBytesMax,
} from '../../../protocol/core/api/demotion.ts'
import { replicationProgressOf } from '../../replication/demoted-replicas.ts'

/** A fetch is retried anyway, and its other partitions may have records, so it waits less than other requests. */
const fetchHoldMsMax = 1000

type HandlerOutcome<A extends ApiName> = Outcome<Apis[A]['response']>

type Handler<A extends ApiName> = (
  deps: HandlerDeps,
  request: Apis[A]['request'],
  context: RequestContext,
) => HandlerOutcome<A> | PromiseLike<HandlerOutcome<A>>

const handlers: { readonly [A in BrokerApi]?: Handler<A> } = {
  produce: withReserve('append', produce, ({ partitions }) => partitions.length),
  fetch: fetchWithReserve(fetch),
  'list-offsets': listOffsets,
  'offset-for-leader-epoch': offsetForLeaderEpoch,
  'delete-records': withReserve('look', deleteRecords, ({ partitions }) => partitions.length),
  'describe-producers': describeProducers,
  'init-producer-id': async (deps, request, context) => {
    deps.clients.countProducerId(context, deps.ports.clock.nowMs())
    return request.transactionalId === undefined
      ? initProducerId(deps, context)
      : deps.transactions.init(
          {
            timeoutMs: request.transactionTimeoutMs ?? 60_000,
            ...request,
            transactionalId: request.transactionalId,
          },
          context,
        )
  },
  'find-coordinator': async (deps, request, context) => {
    const { peerMetadata } = deps
    const value = peerMetadata.isAhead()
      ? await peerMetadata.request('find-coordinator', request)
      : undefined
    return value === undefined ? findCoordinator(deps, request, context) : { ok: true, value }
  },
  'consumer-group-heartbeat': groupHandler('consumer-group-heartbeat'),
  'join-group': groupHandler('join-group'),
  'sync-group': groupHandler('sync-group'),
  heartbeat: groupHandler('heartbeat'),
  'leave-group': groupHandler('leave-group'),
  'commit-offsets': following(
    'commit-offsets',
    (deps, request, context) =>
      rejectIfDeleted(deps, request.partitions) ??
      deps.groups.handle('commit-offsets', request, context),
  ),
  'fetch-offsets': fetchOffsets,
  'delete-offsets': groupHandler('delete-offsets'),
  'describe-groups': groupHandler('describe-groups'),
  'list-groups': async (deps, request, context) =>
    withAwaitedBrokers(deps, 'group', await deps.groups.handle('list-groups', request, context)),
  'delete-groups': groupHandler('delete-groups'),
  'add-partitions-to-transaction': following(
    'add-partitions-to-transaction',
    transactionHandler('add-partitions-to-transaction'),
  ),
  'add-offsets-to-transaction': following(
    'add-offsets-to-transaction',
    transactionHandler('add-offsets-to-transaction'),
  ),
  'end-transaction': following('end-transaction', transactionHandler('end-transaction')),
  'describe-transactions': transactionHandler('describe-transactions'),
  'list-transactions': async (deps, request, context) =>
    withAwaitedBrokers(
      deps,
      'transaction',
      await deps.transactions.handle('list-transactions', request, context),
    ),
  'abort-transaction': transactionHandler('abort-transaction'),
  'write-transaction-markers': writeTransactionMarkers,
  'replica-fetch': replicaFetch,
  'read-range': serveRange,
  'probe-broker': probeBroker,
  metadata,
  'describe-configs': async (deps, request, context) => {
    const topics = request.resources.flatMap(({ type, name }) => (type === 'topic' ? name : []))
    const rejection = request.isForUpdate
      ? requireCurrent(deps, context)
      : catchUp(deps, topics, context)
    return (await rejection) ?? describeConfigs(deps, request)
  },
  'describe-features': describeFeatures,
  'describe-log-dirs': describeLogDirs,
  'describe-health': describeHealth,
  'describe-clients': ({ clients, ports }) => ({
    ok: true,
    value: clients.describe(ports.clock.nowMs()),
  }),
  'alter-replica-log-dirs': alterReplicaLogDirs,
  'erase-deleted-records': async ({ erasure }, { ticket }) => ({
    ok: true,
    value: await erasure.request(ticket),
  }),
  explain,
  // Only unrestricted callers get here. The authorization guard responds to all others.
  'check-rights': (_, { rights }) => ({ ok: true, value: { results: rights.map(() => ({})) } }),
}

function groupHandler<A extends GroupApi>(api: A): Handler<A> {
  return ({ groups }, request, context) => groups.handle(api, request, context)
}

function transactionHandler<A extends TransactionApi>(api: A): Handler<A> {
  return ({ transactions }, request, context) => transactions.handle(api, request, context)
}

function following<A extends FollowedApi>(api: A, handler: Handler<A>): Handler<A> {
  return (deps, request, context) => {
    const local = handler(deps, request, context)
    return request.followsCoordinator === true
      ? deps.followedRequests.track(followCoordinator(deps, { api, request }, local, context))
      : local
  }
}

const handlerOf: { readonly [A in ApiName]?: Handler<A> } = {
  ...handlers,
  'alter-configs': alterConfigs,
  'create-partitions': async (deps, request, context) => {
    const outcome = await guardKeyedState(
      deps,
      request,
      async (allowed) =>
        deps.services.sole.createPartitions?.(allowed, context) ??
        forward(deps, 'create-partitions', allowed, context),
    )
    return whenApplied(deps, outcome, context)
  },
  'delete-topics': deleteTopics,
}

/** Every operation that brokers serve has exactly one handler: here or in the service of its feature. */
export function assertHandlers(services: BrokerServices): void {
  const ofControllers = new Set<ApiName>(
    apisHandledBy('active-controller', 'quorum-leader', 'voter'),
  )
  for (const api of apiNames.filter((each) => !ofControllers.has(each))) {
    const tables = [handlerOf, services.handlers].filter((table) => api in table)
    assert(tables.length === 1, `${api} has one handler`)
  }
}

/** Handlers run in call order up to their first `await`, unless a request is held for a new leader. */
export function dispatch<A extends ApiName>(
  deps: HandlerDeps,
  api: A,
  request: Apis[A]['request'],
  context: RequestContext,
): PromiseLike<HandlerOutcome<A>> {
  try {
    const held = awaitNewLeaders(deps, api, request, context)
    if (held !== undefined) return held.then(async () => handle(deps, api, request, context))
    const handled = handle(deps, api, request, context)
    return handled instanceof PendingResponse ? handled : Promise.resolve(handled)
  } catch (cause) {
    const failure = cause as Error
    return Promise.reject(failure)
  }
}

function handle<A extends ApiName>(
  deps: HandlerDeps,
  api: A,
  request: Apis[A]['request'],
  context: RequestContext,
): HandlerOutcome<A> | PromiseLike<HandlerOutcome<A>> {
  const handler: (typeof handlerOf)[A] = handlerOf[api]
  if (handler !== undefined) return handler(deps, request, context)
  const ofService: (typeof deps.services.handlers)[A] = deps.services.handlers[api]
  if (ofService !== undefined) return ofService(request, context)
  if (operationOf(api).viaBrokers === true) return forward(deps, api, request, context)
  return reject('INVALID_REQUEST', `brokers do not serve ${api}`)
}

/**
 * Holds a request while this broker becomes the leader of the partitions that it addresses (`new-leaders.ts`). Each
 * operation declares those partitions in `addresses`. Returns undefined if the request need not wait.
 */
function awaitNewLeaders<A extends ApiName>(
  { metadata, newLeaders, ports, replicas }: BrokerDeps,
  api: A,
  request: Apis[A]['request'],
  { deadlineAtMs }: RequestContext,
): Promise<void> | undefined {
  const { addresses, readBytes } = operationOf(api)
  const isFetch = readBytes !== undefined
  // Fetches are too frequent to look at each partition, and do not need the producer state that may still be loading.
  if (addresses === undefined || (isFetch && !replicas.isBehind())) return undefined
  const addressed = addresses(request, (topic, indexes) =>
    partitionsOf(metadata.current(), topic, indexes),
  )
  const pending = addressed.filter((id) => newLeaders.isPending(id))
  if (pending.length === 0) return undefined
  const nowMs = ports.clock.nowMs()
  // Half of the time is left for the handler, so that the caller gets a response instead of a timeout.
  const holdMs = Math.min((deadlineAtMs - nowMs) / 2, isFetch ? fetchHoldMsMax : Infinity)
  return newLeaders.awaitAll(pending, nowMs + holdMs)
}

/** These partitions of a topic, or all of them. */
function partitionsOf(
  image: MetadataImage,
  topic: string,
  indexes?: readonly PartitionIndex[],
): readonly PartitionId[] {
  const topicId = image.topicIds.get(topic)
  if (topicId === undefined) return []
  const all = indexes ?? image.topics.get(topicId)?.partitions.map((_, at) => partitionIndex(at))
  return (all ?? []).map((partition) => ({ topicId, partition }))
}

/**
 * Handles InitProducerId without a transactional ID. It always assigns a new producer ID and ignores the one in the
 * request, because the client's ownership of that ID cannot be verified.
 */
async function initProducerId(
  deps: BrokerDeps,
  context: RequestContext,
): Promise<Outcome<InitProducerIdResponse>> {
  const taken = await deps.producerIds.take(context)
  if (!taken.ok) return taken
  const base = deps.clients.churnsProducers(context) ? shortLivedProducerIdMin : 0
  return { ok: true, value: { producerId: base + taken.value, producerEpoch: 0 } }
}

/** Handles another broker's probe, from memory only. */
function probeBroker(
  deps: BrokerDeps,
  { brokerId, paddingBytes, deletion, partitions = [] }: ProbeBrokerRequest,
): Outcome<ProbeBrokerResponse> {
  if (deletion !== undefined) deps.deletions.add(deletion.topics, deletion.offset)
  const image = deps.metadata.current()
  const sender = image.brokers.get(brokerId)
  const { epoch, leaderEndpoint } = deps.leadership()
  const progress = partitions.flatMap((id) => replicationProgressOf(deps.partitions.find(id)) ?? [])
  const value = {
    metadataOffset: image.offset,
    isReplaced: sender?.demotion !== undefined || sender?.isFenced === true,
    controllerEpoch: epoch,
    ...(leaderEndpoint && { controller: leaderEndpoint }),
    padding: new Uint8Array(Math.min(paddingBytes, probePaddingBytesMax)),
    ...(progress.length > 0 && { progress }),
  }
  return { ok: true, value }
}
