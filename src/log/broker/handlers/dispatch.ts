/**
 * Dispatches each request to its handler or forwards it to the controller, like Kafka's KafkaApis. The table in
 * `protocol/core/api/operations.ts` decides which, and the compiler requires a handler here for every operation that brokers
 * serve.
 */
import { type ApiName, type Apis } from '../../../protocol/core/api/apis.ts'
import { reject, type Outcome } from '../../../protocol/core/api/error-code.ts'
import { operationOf, type BrokerApi } from '../../../protocol/core/api/operations.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { type GroupApi } from '../../coordinators/group-coordinator.ts'
import { type TransactionApi } from '../../coordinators/transaction-coordinator.ts'
import { PendingResponse } from '../../../ports/pending-response.ts'
import { describeJobs } from '../../../features/queues/broker/share/describe-jobs.ts'
import { awaitNewLeaders } from './addressed-partitions.ts'
import { alterConfigs } from './admin/alter-configs.ts'
import { orderedReadersOf } from '../../../features/queues/broker/share/ordered-queues.ts'
import { createPartitions } from './admin/create-partitions.ts'
import { guardKeyedState } from './admin/keyed-state.ts'
import { deleteRecords } from './admin/delete-records.ts'
import { deleteTopics } from './admin/delete-topics.ts'
import { catchUp, requireCurrent, whenApplied } from './catch-up.ts'
import { describeConfigs } from './admin/describe-configs.ts'
import { describeFeatures } from './admin/describe-features.ts'
import { describeHealth } from './admin/describe-health.ts'
import { describeProducers } from './admin/describe-producers.ts'
import { explain } from './admin/explain.ts'
import { fetch } from './fetch.ts'
import { findCoordinator, withAwaitedBrokers } from './find-coordinator.ts'
import { followCoordinator, type FollowedApi } from './follow-coordinator.ts'
import { forward } from './forward.ts'
import { initProducerId } from './init-producer-id.ts'
import { listOffsets } from './list-offsets.ts'
import { type HandlerDeps } from './handler-deps.ts'
import { alterReplicaLogDirs, describeLogDirs } from './admin/log-dirs.ts'
import { metadata } from './metadata.ts'
import { offsetForLeaderEpoch } from './offset-for-leader-epoch.ts'
import { produce } from './produce.ts'
import { fetchWithReserve, withReserve } from './purgatory-reserve.ts'
import { replicaFetch } from './replica-fetch.ts'
import { restoreRecords } from '../../../features/tiered-storage/broker/restore-records.ts'
import { writeTransactionMarkers } from './write-transaction-markers.ts'
import { type RegistryApi } from '../../../features/schemas/core/api/schemas.ts'
import { type TableApi } from '../../../features/tables/core/api/tables.ts'
import { fetchOffsets, rejectIfDeleted } from './group-offsets.ts'
import { serveRange } from '../../repair/serve-range.ts'
import { probeBroker } from './probe-broker.ts'

type HandlerOutcome<A extends ApiName> = Outcome<Apis[A]['response']>

type Handler<A extends ApiName> = (
  deps: HandlerDeps,
  request: Apis[A]['request'],
  context: RequestContext,
) => HandlerOutcome<A> | PromiseLike<HandlerOutcome<A>>

const handlers: { readonly [A in BrokerApi]: Handler<A> } = {
  produce: withReserve('append', produce, ({ partitions }) => partitions.length),
  fetch: fetchWithReserve(fetch),
  'list-offsets': listOffsets,
  'offset-for-leader-epoch': offsetForLeaderEpoch,
  'delete-records': withReserve('look', deleteRecords, ({ partitions }) => partitions.length),
  'restore-records': withReserve('append', restoreRecords, () => 1),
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
  'streams-group-heartbeat': groupHandler('streams-group-heartbeat'),
  'join-group': groupHandler('join-group'),
  'sync-group': groupHandler('sync-group'),
  heartbeat: groupHandler('heartbeat'),
  'leave-group': groupHandler('leave-group'),
  'commit-offsets': following('commit-offsets', offsetChangeHandler('commit-offsets')),
  'fetch-offsets': fetchOffsets,
  'delete-offsets': groupHandler('delete-offsets'),
  'describe-groups': groupHandler('describe-groups'),
  'list-groups': async (deps, request, context) =>
    withAwaitedBrokers(deps, 'group', await deps.groups.handle('list-groups', request, context)),
  'delete-groups': groupHandler('delete-groups'),
  'share-group-heartbeat': groupHandler('share-group-heartbeat'),
  'describe-share-offsets': groupHandler('describe-share-offsets'),
  'alter-share-offsets': offsetChangeHandler('alter-share-offsets'),
  'share-fetch': async ({ shares }, request, context) => shares.leader.fetch(request, context),
  'claim-share-state': async ({ shares }, request, context) =>
    shares.coordinator.claim(request, context),
  'save-share-state': async ({ shares }, request, context) =>
    shares.coordinator.save(request, context),
  'reset-share-state': async ({ shares }, request, context) =>
    shares.coordinator.reset(request, context),
  'describe-jobs': describeJobs,
  'read-jobs': async ({ shares }, request, context) =>
    shares.coordinator.readJobs(request, context),
  'count-records': async ({ recordCounter }, request) => recordCounter.handle(request),
  'read-share-backlogs': async ({ shares }, request, context) =>
    shares.coordinator.readBacklogs(request, context),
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
  'register-schema': schemaHandler('register-schema'),
  'look-up-schema': schemaHandler('look-up-schema'),
  'check-schema': schemaHandler('check-schema'),
  'get-schema': schemaHandler('get-schema'),
  'list-schemas': schemaHandler('list-schemas'),
  'delete-schemas': schemaHandler('delete-schemas'),
  'describe-schema-registry': schemaHandler('describe-schema-registry'),
  'configure-schemas': schemaHandler('configure-schemas'),
  'list-tables': tableHandler('list-tables'),
  'describe-tables': tableHandler('describe-tables'),
  'load-table': tableHandler('load-table'),
  'alter-table': tableHandler('alter-table'),
  'call-table-writer': tableHandler('call-table-writer'),
  'write-transaction-markers': writeTransactionMarkers,
  'list-scheduled': async ({ schedules }, request, context) => schedules.list(request, context),
  'describe-scheduled': async (deps, request, context) => {
    if (request.wantsOrder !== true) return deps.schedules.describe(request, context)
    const isOrdered = (await orderedReadersOf(deps, request.topic)).length > 0
    return { ok: true, value: { outcomes: [], isOrdered } }
  },
  'change-scheduled': async ({ schedules }, request, context) => schedules.change(request, context),
  'list-schedules': async ({ schedules }, request, context) =>
    schedules.listSchedules(request, context),
  'change-schedule': async ({ schedules }, request, context) =>
    schedules.changeSchedule(request, context),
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
  'start-mirror': async ({ mirrors }, { settings }, context) => mirrors.start(settings, context),
  'describe-mirrors': async ({ mirrors }, { findsTorn }, context) =>
    mirrors.describe(findsTorn, context),
  'report-mirror': async ({ mirrors }, request, context) => mirrors.report(request, context),
  'backup-step': async ({ backups }, request, { deadlineAtMs }) =>
    backups.participant.handle(request, deadlineAtMs),
  explain,
  // Only unrestricted callers get here. The authorization guard responds to all others.
  'check-rights': (_, { rights }) => ({ ok: true, value: { results: rights.map(() => ({})) } }),
}

function groupHandler<A extends GroupApi>(api: A): Handler<A> {
  return ({ groups }, request, context) => groups.handle(api, request, context)
}

function offsetChangeHandler<A extends 'commit-offsets' | 'alter-share-offsets'>(
  api: A,
): Handler<A> {
  return (deps, request, context) =>
    rejectIfDeleted(deps, request.partitions) ?? deps.groups.handle(api, request, context)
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

function schemaHandler<A extends RegistryApi>(api: A): Handler<A> {
  return async ({ schemas }, request, context) => schemas.handle(api, request, context)
}

function tableHandler<A extends TableApi>(api: A): Handler<A> {
  return async ({ tables }, request, context) =>
    tables.requests.handle(api, request, context.deadlineAtMs)
}

const handlerOf: { readonly [A in ApiName]?: Handler<A> } = {
  ...handlers,
  'alter-configs': alterConfigs,
  'create-partitions': async (deps, request, context) => {
    const outcome = await guardKeyedState(deps, request, async (allowed) =>
      createPartitions(deps, allowed, context),
    )
    return whenApplied(deps, outcome, context)
  },
  'delete-topics': deleteTopics,
  'take-over-schemas': async (deps, request, context) =>
    whenApplied(deps, await forward(deps, 'take-over-schemas', request, context), context),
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
  if (operationOf(api).viaBrokers === true) return forward(deps, api, request, context)
  return reject('INVALID_REQUEST', `brokers do not serve ${api}`)
}
