/** The cluster-level endpoints: this node, sessions, diagnostics, brokers, history, the quorum, metadata and events. */
import { type ExplainRequest } from '../../../core/api/explain.ts'
import { isInternalTopic } from '../../../core/api/internal-topics.ts'
import { findNode } from '../../../core/metadata/describe.ts'
import { clusterName } from '../../../core/security/acl.ts'
import { seriesCountMax } from '../../../core/web/day-history.ts'
import { openApiDocument } from '../../../core/web/openapi.ts'
import { type EventView } from '../../../core/web/views.ts'
import { HttpError } from '../../../edge/http/routes.ts'
import { mapBounded } from '../../../engine/runtime/gate.ts'
import { describeFailure } from '../../operations/failure.ts'
import { readLiveTree } from '../../operations/live-metadata-tree.ts'
import { listNames } from '../../operations/metadata-tree.ts'
import { checkCluster } from '../../doctor/check-cluster.ts'
import { gatherCluster } from '../../doctor/gather-cluster.ts'
import { topicOf, valueOf } from '../known-topics.ts'
import { brokerMsMax } from '../partition-offsets.ts'
import { type Reach } from '../reach.ts'
import { requirePermission, VisibleStatus } from '../survey/seen-survey.ts'
import { seriesName, subjectOfSeries, StatusPoller } from '../survey/surveyor.ts'
import { replicaStatusOf } from '../../operations/node-status.ts'
import { wholeNumber } from '../../operations/integers.ts'
import { type Handlers } from './handlers.ts'

/**
 * Each topic in a timeline costs a pass over the metadata log, and each group a request. Above these limits they are
 * omitted, and must be requested individually.
 */
const timelineCountMax = 30
const timelineLogLengthMax = 10_000
const eventCountMax = 500

export const clusterHandlers = {
  'GET /openapi.json': async () => Promise.resolve(openApiDocument()),

  'GET /node': async ({ reach: { shared }, request }) => {
    const { node, settings } = shared.started
    const { nodeId, clusterId, roles, quorum } = node.status()
    const brokers = roles.includes('broker')
      ? []
      : [...node.internals().metadata.current().brokers.values()]
    const hosts = brokers.flatMap(({ isFenced, endpoints }) =>
      isFenced ? [] : endpoints.map(({ host }) => host),
    )
    return Promise.resolve({
      nodeId,
      clusterId,
      roles,
      principal: request.caller.principal,
      hasLogins: shared.rules.requiresCredentials,
      showsRecords: settings['http.records.enable'],
      allowsChanges: settings['http.changes.enable'],
      hasController: quorum.leaderId !== undefined,
      unheardBrokers: roles.includes('broker') ? shared.part(StatusPoller).unheardBrokers() : [],
      brokerHosts: [...new Set(hosts)],
    })
  },

  'POST /session': async ({ reach, request }) =>
    Promise.resolve({ token: reach.shared.logins.createSession(request.header('authorization')) }),

  'DELETE /session': async ({ reach, request }) => {
    reach.shared.logins.endSession(request.header('authorization'))
    return Promise.resolve({})
  },

  'GET /doctor': async ({ reach }) => {
    // Without this permission, the quorum would be misreported as unresponsive.
    await requirePermission(reach, 'describe', 'cluster')
    const findings = checkCluster(await gatherCluster(reach.client().admin))
    return {
      ok: findings.every(({ isOk }) => isOk),
      findings: findings.map(({ check, isOk: ok, message }) => ({ check, ok, message })),
    }
  },

  'GET /brokers': async ({ reach }) => (await VisibleStatus.of(reach)).brokers(),

  'GET /history': async ({ reach, input: requested }) => {
    const { topic, group, range = 'day' } = requested
    if (group !== undefined) await requirePermission(reach, 'describe', 'group', [group])
    else if (topic !== undefined) await topicOf(reach, topic)
    else await requirePermission(reach, 'describe', 'cluster')
    const { clock } = reach.shared.started.ports
    const poller = reach.shared.part(StatusPoller)
    const nowMs = clock.nowMs()
    const totals = topic === undefined && group === undefined ? visibleTotals(reach) : undefined
    const names =
      group === undefined
        ? (totals?.rate ?? [seriesName('rate', requested)])
        : poller
            .topicsOf(group)
            .filter((name) => reach.maySee('topic', name))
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

  'GET /quorum': async ({ reach }) => {
    const { clusterId, quorum: own } = reach.shared.started.node.status()
    const outcome = await reach.request('describe-quorum', {}, brokerMsMax)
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
    const quorum = valueOf(outcome)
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

  'GET /metadata': async ({ reach, input: { path = '/' } }) => {
    const silent: string[] = []
    const how = {
      hasConfigs: /^\/*configs\b/.test(path),
      timeoutMs: brokerMsMax,
      onSilent: (id: string) => silent.push(id),
    }
    const node = findNode(await readLiveTree(reach.client().admin, how), path)
    if (node !== undefined && !silent.some((id) => path.endsWith(`/broker/${id}`)))
      return { value: node.value ?? null, children: listNames(node) }
    if (node === undefined)
      throw new HttpError(404, 'NOT_FOUND', `Metadata path ${path} does not exist.`)
    throw new HttpError(
      503,
      'BROKER_UNREACHABLE',
      'The broker is not responding, so its configuration is unavailable.',
    )
  },

  'GET /why': async ({ reach, input: { type, name = '' } }) => {
    if (type === undefined) return timelineOf(reach)
    if (type === 'broker') wholeNumber(name, { what: 'The broker ID', max: 0x7fffffff })
    return { events: await eventsOf(reach, { type, name }), leftOut: [] }
  },
} satisfies Partial<Handlers>

/**
 * The series that sum to the cluster's rate and lag for this caller. The cluster-wide series count every topic and
 * group, including those that did not fit in the history, so only a caller who may see everything gets them.
 */
function visibleTotals(reach: Reach): Readonly<Record<'rate' | 'lag', readonly string[]>> {
  const { history } = reach.shared.part(StatusPoller)
  const all = history.names().flatMap((name) => {
    const { what, topic, group } = subjectOfSeries(name)
    return topic === undefined ? [] : { name, what, topic, group }
  })
  const visible = all.filter(
    ({ topic, group }) =>
      reach.maySee('topic', topic) && (group === undefined || reach.maySee('group', group)),
  )
  const isComplete = history.names().length < seriesCountMax || reach.seesEverything()
  if (visible.length === all.length && isComplete) return { rate: ['rate'], lag: ['lag'] }
  const rates = visible.filter(({ what, topic }) => what === 'rate' && !isInternalTopic(topic))
  const lags = visible.filter(({ what }) => what === 'lag')
  return { rate: rates.map(({ name }) => name), lag: lags.map(({ name }) => name) }
}

async function eventsOf(reach: Reach, subject: ExplainRequest): Promise<readonly EventView[]> {
  const events = await reach.client().admin.explain(subject, { timeoutMs: 2 * brokerMsMax })
  return events.map(({ atMs, what, why = null }) => ({
    at: new Date(atMs).toISOString(),
    what,
    why,
    ...subject,
  }))
}

async function timelineOf(
  reach: Reach,
): Promise<{ readonly events: readonly EventView[]; readonly leftOut: readonly string[] }> {
  const { cluster, groups } = await VisibleStatus.of(reach)
  const leftOut = new Set<string>()
  const few = (
    type: 'topic' | 'group',
    names: readonly string[],
    isCheap: boolean,
  ): readonly ExplainRequest[] => {
    if (isCheap && names.length <= timelineCountMax) return names.map((name) => ({ type, name }))
    leftOut.add(
      `There are too many ${type} events for one timeline: request the events of one ${type}.`,
    )
    return []
  }
  const topics = cluster.topics.map(({ name }) => name).filter((name) => !isInternalTopic(name))
  const nodes: readonly ExplainRequest[] = [
    { type: 'controller', name: '' },
    ...cluster.brokers.map(({ id }) => ({ type: 'broker', name: String(id) }) as const),
  ]
  const seesNodes = reach.maySee('cluster', clusterName)
  if (!seesNodes)
    leftOut.add('Broker and controller events require the describe permission on the cluster.')
  const subjects: readonly ExplainRequest[] = [
    ...(seesNodes ? nodes : []),
    ...few('topic', topics, cluster.metadataOffset <= timelineLogLengthMax),
    ...few(
      'group',
      groups.map(({ described }) => described.groupId),
      true,
    ),
  ]
  const found = await mapBounded(8, subjects, async (subject) =>
    eventsOf(reach, subject).catch((cause: unknown) => {
      leftOut.add(describeFailure(cause).message)
      return []
    }),
  )
  const events = found.flat().toSorted((one, other) => one.at.localeCompare(other.at))
  if (events.length > eventCountMax)
    leftOut.add(`${events.length - eventCountMax} older events are omitted.`)
  return { events: events.slice(-eventCountMax), leftOut: [...leftOut] }
}
