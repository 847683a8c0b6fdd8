/**
 * Handles the two diagnostic requests. `describe-health` reports the present, and `explain` lists the recent events of
 * a resource and their causes. It rereads the metadata log for each request, so no separate history is stored.
 * Coordinators handle the requests about groups and transactions.
 */
import { isInt32Count, nodeId, offset, type Offset } from '../../../../base/id.ts'
import { type Apis } from '../../../../protocol/core/api/apis.ts'
import {
  type ExplainRequest,
  type ExplainResponse,
  type PastEvent,
} from '../../../../protocol/core/api/explain.ts'
import { type Outcome, reject } from '../../../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../../../protocol/core/api/request-context.ts'
import { BrokerHistorian } from '../../../../cluster/metadata/core/history/broker-historian.ts'
import { ControllerHistorian } from '../../../../cluster/metadata/core/history/controller-historian.ts'
import {
  type Historian,
  type LogEntry,
} from '../../../../cluster/metadata/core/history/historian.ts'
import { TopicHistorian } from '../../../../cluster/metadata/core/history/topic-historian.ts'
import { decodeRecord } from '../../../../cluster/metadata/core/record-codec.ts'
import {
  baseOffset,
  baseTimestampMs,
  forEachBatch,
  isControl,
  leaderEpoch,
  nextOffset,
} from '../../../../protocol/core/record/batch-header.ts'
import { readRecords } from '../../../../protocol/core/record/batch-reader.ts'
import { decodeControlRecord } from '../../../../protocol/core/record/control-record.ts'
import { type HandlerDeps } from '../handler-deps.ts'
import { type BrokerHealth, dutyConditions } from '../../../../protocol/core/api/health.ts'
import {
  clockHealth,
  diskHealth,
  replicaHealth,
  erasureHealth,
} from '../../../../cluster/health/core/duty-report.ts'
import { describeHang } from '../../../../runtime/disk-hang.ts'

/** A request reads at most this many of the latest metadata records, in chunks. That takes a few hundred ms. */
const recordCountMax = 200_000
/** A response holds at most this many of the latest events. */
const eventCountMax = 200

const dutyOrder = Object.keys(dutyConditions)

export async function explain(
  deps: HandlerDeps,
  request: Apis['explain']['request'],
  context: RequestContext,
): Promise<Outcome<ExplainResponse>> {
  const { type, name } = request
  if (type === 'group') return deps.groups.explain(name, context, request.onBehalfOf)
  if (type === 'transaction') return deps.transactions.explain(name, context)
  if (type === 'broker' && !isInt32Count(Number(name)))
    return reject('INVALID_REQUEST', 'The name of a broker is its node ID, such as 1.')
  const newer = deps.peerMetadata.isAhead()
    ? await deps.peerMetadata.request('explain', request)
    : undefined
  if (newer !== undefined) return { ok: true, value: newer }
  const { events, partialSinceMs } = await readHistory(deps, historianOf(deps, request), context)
  // Clients interpret an empty list as a resource that does not exist.
  if (events.length > 0 || partialSinceMs === undefined || !exists(deps, request))
    return { ok: true, value: { events } }
  const subject = type === 'controller' ? 'the controller' : `${type} ${name}`
  const what = `no change to ${subject} is recorded since this time; earlier events are no longer available`
  const why = 'only the recent part of the metadata log is retained and searched'
  return { ok: true, value: { events: [{ atMs: partialSinceMs, what, why }] } }
}

function exists({ metadata }: HandlerDeps, { type, name }: ExplainRequest): boolean {
  const { topicIds, brokers } = metadata.current()
  if (type === 'topic') return topicIds.has(name)
  return type === 'controller' || brokers.has(nodeId(Number(name)))
}

function historianOf({ metadata }: HandlerDeps, { type, name }: ExplainRequest): Historian {
  if (type === 'controller') return new ControllerHistorian()
  if (type === 'topic') return new TopicHistorian(name, metadata.current().topicIds.get(name))
  return new BrokerHistorian(nodeId(Number(name)))
}

/** If only part of the log was read, `partialSinceMs` is the time of the first entry that was read. */
async function readHistory(
  { metadata, readMetadataLog, ports }: HandlerDeps,
  historian: Historian,
  { deadlineAtMs }: RequestContext,
): Promise<{ readonly events: readonly PastEvent[]; readonly partialSinceMs?: number }> {
  const end = metadata.current().offset
  let events: PastEvent[] = []
  let at = offset(Math.max(0, end - recordCountMax))
  let first: { readonly offset: Offset; readonly atMs: number } | undefined
  while (at < end && ports.clock.nowMs() < deadlineAtMs) {
    const slices = await readMetadataLog(at)
    if (slices.length === 0) break
    for (const slice of slices) {
      first ??= { offset: baseOffset(slice, 0), atMs: baseTimestampMs(slice, 0) }
      for (const entry of entriesIn(slice, at)) events.push(...historian.read(entry))
      at = endOf(slice, at)
    }
    events = events.slice(-eventCountMax)
  }
  if (first?.offset === 0 && at >= end) return { events }
  return { events, partialSinceMs: first?.atMs ?? Math.round(ports.clock.wallMs()) }
}

function endOf(bytes: Uint8Array, after: Offset): Offset {
  let end = after
  forEachBatch(bytes, (at) => {
    end = nextOffset(bytes, at)
  })
  return end
}

function entriesIn(bytes: Uint8Array, after: Offset): readonly LogEntry[] {
  const entries: LogEntry[] = []
  forEachBatch(bytes, (at) => {
    if (nextOffset(bytes, at) <= after) return
    const views = readRecords(bytes, at)
    const header = { atMs: baseTimestampMs(bytes, at), epoch: leaderEpoch(bytes, at) }
    if (!isControl(bytes, at)) {
      const records = views.flatMap((view) => {
        const decoded = decodeRecord(view.value() ?? new Uint8Array(0))
        return decoded.ok ? [decoded.record] : []
      })
      entries.push({ ...header, records })
      return
    }
    for (const view of views) {
      const control = decodeControlRecord(view)
      if (control.type !== 'leader-change') continue
      entries.push({ ...header, records: [], leaderId: control.leaderId })
    }
  })
  return entries
}

/**
 * Handles `describe-health`: collects the state of this broker's background duties, which `cluster/health/core` and the
 * features evaluate.
 */
export function describeHealth(deps: HandlerDeps): Outcome<BrokerHealth> {
  const reports = deps.services.all.flatMap((service) => service.health?.() ?? [])
  const duties = [
    ...reports.flatMap((report) => report.duties),
    erasureHealth(deps.erasure.state()),
    replicaHealth(deps.identity.nodeId, deps.diverged.list(), deps.repairer.list()),
    clockHealth(deps.clocks.status()),
    diskHealth(deps.identity.nodeId, deps.io.hungOperations().map(describeHang)),
  ].filter((duty) => duty !== undefined)
  const certificate = deps.ports.listeners.firstExpiry?.()
  const problems = deps.ports.handshakes?.problems() ?? []
  const repairedRangeCount = deps.repairer.repairedCount()
  return {
    ok: true,
    value: {
      ...reports.reduce((all, report) => ({ ...all, ...report }), {}),
      duties: duties.toSorted(
        (one, other) => dutyOrder.indexOf(one.duty) - dutyOrder.indexOf(other.duty),
      ),
      ...(certificate && { certificate }),
      ...(problems.length > 0 && { handshakes: { problems } }),
      ...(repairedRangeCount > 0 && { repairedRangeCount }),
    },
  }
}
