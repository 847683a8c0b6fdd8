/** The cluster-level endpoints: this node, sessions, diagnostics, brokers, history, the quorum, metadata and events. */
import { type ExplainRequest } from '../../../protocol/core/api/explain.ts'
import { isInternalTopic } from '../../../protocol/core/api/internal-topics.ts'
import { findNode } from '../../../cluster/metadata/core/describe.ts'
import { clusterName } from '../../../protocol/core/security/acl.ts'
import { seriesCountMax } from '../../../protocol/http/core/day-history.ts'
import { openApiDocument } from '../../../protocol/http/core/openapi.ts'
import { type EventView } from '../../../protocol/http/core/views.ts'
import { HttpError } from '../../../protocol/http/routes.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { describeFailure } from '../../operations/failure.ts'
import { readLiveTree } from '../../operations/live-metadata-tree.ts'
import { listNames } from '../../operations/metadata-tree.ts'
import { doctorViewOf } from '../../doctor/check-cluster.ts'
import { webFeatures } from '../../../features/web.ts'
import { gatherCluster, probeTimeoutMs } from '../../doctor/gather-cluster.ts'
import { topicOf, unwrap, type VisibleTopic } from '../visible-topics.ts'
import { brokerTimeoutMs } from '../partition-offsets.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { requirePermission, VisibleStatus } from '../status/visible-status.ts'
import { seriesName, subjectOfSeries, StatusPoller } from '../status/status-poller.ts'
import { replicaStatusOf } from '../../operations/node-status.ts'
import { parseInteger } from '../../operations/integers.ts'
import { type Handlers } from './handlers.ts'

/**
 * Each topic in a timeline costs a pass over the metadata log, and each group a request. A timeline has this many of
 * each, and proportionally fewer topics if the log is longer. The others must be requested individually.
 */
const timelineCountMax = 30
const timelineLogLengthMax = 10_000
const eventCountMax = 500

export const clusterHandlers = {
  'GET /openapi.json': async () => Promise.resolve(openApiDocument()),

  'GET /node': async ({ access: { shared }, request }) => {
    const { node, settings } = shared.started
    const { nodeId, clusterId, roles, quorum } = node.status()
    const brokers = roles.includes('broker')
      ? []
      : [...node.internals().metadata.current().brokers.values()]
    const hosts = brokers.flatMap(({ isFenced, endpoints }) =>
      isFenced ? [] : endpoints.map(({ host }) => host),
    )
    const { requiresCredentials } = shared.rules
    const missedBrokers = roles.includes('broker')
      ? shared.service(StatusPoller).missedBrokers()
      : { unresponsiveBrokers: [], unreachableBrokers: [] }
    return Promise.resolve({
      nodeId,
      clusterId,
      roles,
      principal: request.caller.principal,
      requiresCredentials,
      showsRecords: settings['http.records.enable'],
      allowsChanges: settings['http.changes.enable'],
      hasController: quorum.leaderId !== undefined,
      ...missedBrokers,
      brokerHosts: [...new Set(hosts)],
      consoles: roles.includes('broker') ? shared.service(StatusPoller).consoles() : [],
    })
  },

  'POST /session': async ({ access, request }) =>
    Promise.resolve({
      token: access.shared.authenticator.createSession(
        request.header('authorization'),
        request.caller.principal,
        request.isRevoked,
      ),
    }),

  'DELETE /session': async ({ access, request }) => {
    access.shared.authenticator.endSession(request.header('authorization'))
    return Promise.resolve({})
  },

  'GET /doctor': async ({ access }) => {
    // Without this permission, the quorum would be misreported as unresponsive.
    await requirePermission(access, 'describe', 'cluster')
    const [cluster, ...findings] = await Promise.all([
      gatherCluster(access.client().admin),
      ...webFeatures.map(async ({ check }) => check?.(access, probeTimeoutMs) ?? []),
    ])
    return doctorViewOf(cluster, findings.flat())
  },

  'GET /brokers': async ({ access }) => (await VisibleStatus.of(access)).brokers(),

  'GET /history': async ({ access, input: requested }) => {
    const { topic, group, range = 'day' } = requested
    if (group !== undefined) await requirePermission(access, 'describe', 'group', [group])
    else if (topic !== undefined) await topicOf(access, topic)
    else await requirePermission(access, 'describe', 'cluster')
    const { clock } = access.shared.started.ports
    const poller = access.shared.service(StatusPoller)
    const nowMs = clock.nowMs()
    const totals = topic === undefined && group === undefined ? visibleTotals(access) : undefined
    const names =
      group === undefined
        ? (totals?.rate ?? [seriesName('rate', requested)])
        : poller
            .topicsOf(group)
            .filter((name) => access.canDescribe('topic', name))
            .map((name) => seriesName('lag', { group, topic: name }))
    const { history } = poller
    const { startMs, stepMs, points } = history.read(names, range, nowMs)
    const lagOfAll = totals === undefined ? [] : history.read(totals.lag, range, nowMs).points
    return {
      startMs: Math.round(startMs + clock.wallMs() - nowMs),
      stepMs,
      rate: group === undefined ? points : [],
      lag: group === undefined ? lagOfAll : points,
      isKept: names.every((name) => history.isKept(name)),
    }
  },

  'GET /quorum': async ({ access }) => {
    const { clusterId, quorum: own } = access.shared.started.node.status()
    const outcome = await access.request('describe-quorum', {}, brokerTimeoutMs)
    if (!outcome.ok && outcome.code === 'NOT_CONTROLLER') {
      const { leaderId = null, epoch, highWatermark } = own
      return {
        clusterId,
        leaderId,
        epoch,
        highWatermark,
        logStartOffset: null,
        snapshot: null,
        voters: [],
        observers: [],
      }
    }
    const quorum = unwrap(outcome)
    const { leaderId, epoch, highWatermark, logStartOffset, snapshot = null } = quorum
    const voters = quorum.voters.map((one) => replicaStatusOf(one, quorum))
    const observers = quorum.observers.map((one) => replicaStatusOf(one, quorum))
    return {
      clusterId,
      leaderId,
      epoch,
      highWatermark,
      logStartOffset,
      snapshot,
      voters,
      observers,
    }
  },

  'GET /metadata': async ({ access, input: { path = '/' } }) => {
    const unresponsive: string[] = []
    const options = {
      hasConfigs: /^\/*configs\b/.test(path),
      timeoutMs: brokerTimeoutMs,
      onUnresponsive: (id: string) => unresponsive.push(id),
    }
    const node = findNode(await readLiveTree(access.client().admin, options), path)
    if (node !== undefined && !unresponsive.some((id) => path.endsWith(`/broker/${id}`)))
      return { value: node.value ?? null, children: listNames(node) }
    if (node === undefined)
      throw new HttpError(404, 'NOT_FOUND', `Metadata path ${path} does not exist.`)
    throw new HttpError(
      503,
      'BROKER_UNREACHABLE',
      'The broker is not responding, so its configuration is unavailable.',
    )
  },

  'GET /why': async ({ access, input: { type, name = '' } }) => {
    if (type === undefined) return timelineOf(access)
    if (type === 'broker') parseInteger(name, { what: 'The broker ID', max: 0x7fffffff })
    return { events: await eventsOf(access, { type, name }), leftOut: [] }
  },
} satisfies Partial<Handlers>

/**
 * The series that sum to the cluster's rate and lag for this caller. The cluster-wide series count every topic and
 * group, including those that did not fit in the history, so only a caller who may see everything gets them.
 */
function visibleTotals(access: ClusterAccess): Readonly<Record<'rate' | 'lag', readonly string[]>> {
  const { history } = access.shared.service(StatusPoller)
  const all = history.names().flatMap((name) => {
    const { what, topic, group } = subjectOfSeries(name)
    return topic === undefined ? [] : { name, what, topic, group }
  })
  const visible = all.filter(
    ({ topic, group }) =>
      access.canDescribe('topic', topic) &&
      (group === undefined || access.canDescribe('group', group)),
  )
  const isComplete = history.names().length < seriesCountMax || access.isUnrestricted()
  if (visible.length === all.length && isComplete) return { rate: ['rate'], lag: ['lag'] }
  const rates = visible.filter(({ what, topic }) => what === 'rate' && !isInternalTopic(topic))
  const lags = visible.filter(({ what }) => what === 'lag')
  return { rate: rates.map(({ name }) => name), lag: lags.map(({ name }) => name) }
}

async function eventsOf(
  access: ClusterAccess,
  subject: ExplainRequest,
): Promise<readonly EventView[]> {
  const events = await access.client().admin.explain(subject, { timeoutMs: 2 * brokerTimeoutMs })
  return events.map(({ atMs, what, why = null }) => ({
    at: new Date(atMs).toISOString(),
    what,
    why,
    ...subject,
  }))
}

async function timelineOf(
  access: ClusterAccess,
): Promise<{ readonly events: readonly EventView[]; readonly leftOut: readonly string[] }> {
  const { cluster, groups } = await VisibleStatus.of(access)
  const leftOut = new Set<string>()
  const limited = (
    type: 'topic' | 'group',
    names: readonly string[],
    countMax: number,
  ): readonly ExplainRequest[] => {
    if (names.length > countMax)
      leftOut.add(
        `This timeline covers ${countMax} of ${names.length} ${type}s. For another, request the events of that ${type}.`,
      )
    return names.slice(0, countMax).map((name) => ({ type, name }))
  }
  const topics = cluster.topics
    .filter(({ name }) => !isInternalTopic(name))
    .map((topic) => ({ name: topic.name, ...troubleOf(topic) }))
    .toSorted((one, other) => other.epoch - one.epoch)
    .toSorted((one, other) => other.missingCount - one.missingCount)
    .map(({ name }) => name)
  const { metadataOffset, quorum } = access.shared.started.node.status()
  const topicShare = Math.min(
    1,
    timelineLogLengthMax / Math.max(1, metadataOffset - quorum.logStartOffset),
  )
  const nodes: readonly ExplainRequest[] = [
    { type: 'controller', name: '' },
    ...cluster.brokers.map(({ id }) => ({ type: 'broker', name: String(id) }) as const),
  ]
  const canSeeNodes = access.canDescribe('cluster', clusterName)
  if (!canSeeNodes)
    leftOut.add('Broker and controller events require the describe permission on the cluster.')
  const subjects: readonly ExplainRequest[] = [
    ...(canSeeNodes ? nodes : []),
    ...limited('topic', topics, Math.ceil(topicShare * timelineCountMax)),
    ...limited(
      'group',
      groups
        .toSorted((one, other) => other.described.members.length - one.described.members.length)
        .map(({ described }) => described.groupId),
      timelineCountMax,
    ),
  ]
  const found = await mapBounded(8, subjects, async (subject) =>
    eventsOf(access, subject).catch((cause: unknown) => {
      leftOut.add(describeFailure(cause).message)
      return []
    }),
  )
  const events = found.flat().toSorted((one, other) => one.at.localeCompare(other.at))
  if (events.length > eventCountMax)
    leftOut.add(`${events.length - eventCountMax} older events are omitted.`)
  return { events: events.slice(-eventCountMax), leftOut: [...leftOut] }
}

/** A timeline prefers the topics with replicas outside the ISR, and then those whose leaders changed most often. */
function troubleOf({
  partitions,
}: VisibleTopic): Readonly<Record<'missingCount' | 'epoch', number>> {
  return {
    missingCount: partitions.reduce(
      (sum, { replicas, isr }) => sum + replicas.length - isr.length,
      0,
    ),
    epoch: partitions.reduce((most, { leaderEpoch }) => Math.max(most, leaderEpoch), 0),
  }
}
