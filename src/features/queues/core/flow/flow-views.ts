/** Describes the jobs of flows to one caller, from committed rows. A job in a queue that the caller may not read shows only its state. */
import { utf8 } from '../../../../base/bytes.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { queueOf } from '../../../../cluster/ownership/core/names.ts'
import {
  type FlowFound,
  flowItemCountMax,
  type FlowJobView,
  flowPartBytes,
  type FlowQuery,
  type TicketPosition,
} from '../api/flows.ts'
import { decodeEntry } from '../schedule/entry.ts'
import { isInCurrentTopic } from '../schedule/receipts.ts'
import { type FlowAccess } from './flow-access.ts'
import { denialToChangeFlow, isRestartable, visibleJob } from './flow-changes.ts'
import { isDeadWithUnfinishedDescendants, publicStateOf } from './flow-graph.ts'
import { groupOf, jobIdAt, refAt, refOf } from './flow-ids.ts'
import { type JobRow, type RowSource } from './flow-rows.ts'

type Contents = Pick<FlowQuery, 'valueBytesMax' | 'wantsResults'>

interface ViewSource {
  readonly rows: RowSource
  /** Returns a job from the leader's cache, which may be ahead of `rows`. */
  readonly peek: (ref: string) => JobRow | undefined
  readonly image: MetadataImage
  readonly access: FlowAccess
  /** The partition of `__scheduled`. */
  readonly partition: number
}

/** The size of a view apart from its contents. */
const viewBytes = 128

export class FlowViews {
  readonly #source: ViewSource
  /** The size of the views so far. */
  bytes = 0

  constructor(source: ViewSource) {
    this.#source = source
  }

  find(query: FlowQuery): FlowFound {
    const { rows, access } = this.#source
    const own = refOf(query.queue, query.jobId)
    const ownJob = visibleJob(rows, own, query.queue)
    const topic = ownJob?.topic ?? query.queue
    const denial = query.checksChange
      ? (access.toWork(topic) ?? (ownJob && denialToChangeFlow(rows, access, own)))
      : access.toSee(topic)
    if (denial !== undefined)
      return { error: { code: denial.code, message: denial.message }, children: [] }
    const flow = query.wantsRoot && ownJob && rows.get('g', groupOf(own))?.flow
    const ref = flow === undefined ? own : refAt(flow, 0)
    const job = ref === own ? ownJob : rows.get('j', ref)
    if (job === undefined) return { children: [] }
    const isVisible = access.toSee(job.topic) === undefined
    const view = this.viewOf(ref, job, query)
    const found = { job: view, children: isVisible ? this.#page(job, query) : [] }
    return query.checksChange && isRestartable(rows, ref, job)
      ? { ...found, isRestartable: true }
      : found
  }

  viewOf(ref: string, job: JobRow, contents: Contents): FlowJobView {
    const { access, partition } = this.#source
    const isVisible = access.toSee(job.topic) === undefined
    this.bytes += viewBytes
    const view: FlowJobView = {
      jobId: isVisible ? jobIdAt(partition, ref) : '',
      topic: isVisible ? job.topic : '',
      state: publicStateOf(job),
      run: job.run,
      step: job.waits?.length ?? 0,
      attempts: job.end?.attempts ?? 0,
      childCounts: job.waits?.map(({ count }) => count) ?? [],
      undoneCount: job.children?.undoneCount ?? 0,
      failedCount: job.children?.failedCount ?? 0,
      ...(job.isOptional && { isOptional: true }),
      ...(isDeadWithUnfinishedDescendants(job) && { hasUnfinishedDescendants: true }),
    }
    return isVisible ? Object.assign(view, this.#contentsOf(ref, job, contents)) : view
  }

  #page(job: JobRow, query: FlowQuery): readonly FlowJobView[] {
    const { step = 0, first = 0, countMax = 0 } = query.page ?? {}
    const wait = job.waits?.[step - 1]
    if (wait === undefined) return []
    const children: FlowJobView[] = []
    const end = Math.min(wait.count, first + Math.min(countMax, flowItemCountMax))
    const bytesMax = this.bytes + flowPartBytes
    for (let at = first; at < end && this.bytes < bytesMax; at++) {
      const ref = refAt(wait.group, wait.first + at)
      // The completed children of a job that has run no longer change, so the cache has them as they are committed.
      const cached = job.children === undefined ? this.#source.peek(ref) : undefined
      const child = cached?.state === 'completed' ? cached : this.#source.rows.get('j', ref)
      if (child === undefined) break
      children.push(this.viewOf(ref, child, query))
    }
    return children
  }

  #contentsOf(
    ref: string,
    job: JobRow,
    { valueBytesMax, wantsResults }: Contents,
  ): Partial<FlowJobView> {
    const { rows, image } = this.#source
    const { atMs, end } = job
    const position =
      job.state === 'queued' ? currentPosition(image, job.topic, job.position) : undefined
    const lastError = this.#errorOf(job)
    const result = wantsResults && job.bytes
    const body = valueBytesMax > 0 ? rows.get('b', ref)?.bytes : undefined
    const { key, value } = body === undefined ? {} : decodeEntry(body)
    const shown = value?.subarray(0, valueBytesMax)
    this.bytes += (result?.length ?? 0) + (shown?.length ?? 0) + (lastError?.length ?? 0)
    return {
      ...(position && { position }),
      ...(atMs !== undefined && { atMs }),
      ...(lastError !== undefined && { lastError }),
      ...(end?.progress !== undefined && { progress: utf8(end.progress) }),
      ...(end?.resultError !== undefined && { resultError: end.resultError }),
      ...(end?.releasesWindow !== undefined && { releasesWindow: end.releasesWindow }),
      ...(result && { result }),
      ...(key && { key: key.subarray(0, valueBytesMax) }),
      ...(shown && { value: shown, valueBytes: value?.length ?? 0 }),
    }
  }

  /** The error of a parent names a descendant that caused it, if the caller may see that one. */
  #errorOf({ state, end, children }: JobRow): string | undefined {
    if (state !== 'dead' || children === undefined) return end?.error
    const { rows, access, partition } = this.#source
    const { failedCount, cause = '' } = children
    const summary = failedCount === 1 ? 'a child has failed' : `${failedCount} children have failed`
    const job = rows.get('j', cause)
    if (job === undefined || access.toSee(job.topic) !== undefined) return summary
    const name = `job ${jobIdAt(partition, cause)} of ${queueOf(job.topic)}`
    if (job.state === 'cancelled') return `${summary}: ${name} was cancelled`
    return job.end?.error === undefined || job.state !== 'dead'
      ? summary
      : `${summary}: ${name} is dead: ${job.end.error}`
  }
}

/** A restored topic has another ID. Returns undefined if the topic was deleted. */
export function currentPosition(
  image: MetadataImage,
  topic: string,
  position: TicketPosition | undefined,
): TicketPosition | undefined {
  const topicId = image.topicIds.get(topic)
  if (position === undefined || topicId === undefined) return undefined
  const { partition, offset } = position
  const isThere = isInCurrentTopic(image, { ...position, topic }, offset)
  return isThere ? { topicId, partition, offset } : undefined
}
