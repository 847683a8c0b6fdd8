/** Responds to `describe-flows` from the index of a `__scheduled` leader. Every call can throw `StorageFault`. */
import { reject, type Outcome } from '../../../../protocol/core/api/error-code.ts'
import {
  type DescribeFlowsRequest,
  type DescribeFlowsResponse,
  type FlowFound,
  flowItemCountMax,
  type FlowJobView,
  type FlowListing,
  flowPartBytes,
} from '../../core/api/flows.ts'
import { FlowAccess } from '../../core/flow/flow-access.ts'
import {
  lastPartOf,
  type ListedState,
  listName,
  type QueueCountsRow,
} from '../../core/flow/flow-rows.ts'
import { FlowViews } from '../../core/flow/flow-views.ts'
import { currentQueueOf, listedQueue } from '../../core/flow/queue-incarnations.ts'
import { type Sender } from '../../core/schedule/entry.ts'
import { type EntryValidator } from '../../core/schedule/entry-validator.ts'
import { type Dispatcher } from '../schedule/dispatcher.ts'

const responseBytesMax = 2 * flowPartBytes
const listedValueBytesMax = 1024
const nothingListed = { listed: [], waitingCount: 0, deadCount: 0, cancelledCount: 0 }

export async function describeFlows(
  dispatcher: Dispatcher,
  { partition, queries, listing }: DescribeFlowsRequest,
  { validator, caller }: { readonly validator: EntryValidator; readonly caller: Sender },
): Promise<Outcome<DescribeFlowsResponse>> {
  const { rows, peek } = dispatcher.flows
  const access = new FlowAccess(validator, caller)
  const views = new FlowViews({ rows, peek, image: validator.image, access, partition })
  const results: FlowFound[] = []
  for (const query of queries) {
    if (views.bytes >= responseBytesMax) break
    await dispatcher.index.yieldIfBusy()
    results.push(views.find(query))
  }
  // A caller must not learn whether a topic that it may not describe has flows.
  if (listing === undefined || validator.authorize(caller, 'describe', listing.queue))
    return { ok: true, value: { results, ...nothingListed } }
  const { queue } = listing
  if (queue.includes(' ')) return reject('INVALID_REQUEST', 'not a queue name')
  // A queue that was restored alone also has the incarnation that it continues.
  const counts = (await rows.page('c', { prefix: listedQueue(queue) }, flowItemCountMax)).filter(
    ({ name }) => currentQueueOf(validator.image, name) !== undefined,
  )
  const denial = counts.length === 0 ? undefined : access.toSee(queue)
  if (denial !== undefined) return denial
  const sumOf = (state: ListedState): number =>
    counts.reduce((sum, { row }) => sum + (row[state] ?? 0), 0)
  const page = await listJobs(dispatcher, listing, { counts, views, access })
  const [waitingCount, deadCount] = [sumOf('waiting'), sumOf('dead')]
  const cancelledCount = sumOf('cancelled')
  return { ok: true, value: { results, ...page, waitingCount, deadCount, cancelledCount } }
}

interface ListSource {
  /** The `c` rows of the queue's incarnations. */
  readonly counts: readonly { readonly name: string; readonly row: QueueCountsRow }[]
  readonly views: FlowViews
  readonly access: FlowAccess
}

async function listJobs(
  { flows: { rows }, index }: Dispatcher,
  listing: FlowListing,
  { counts, views, access }: ListSource,
): Promise<Pick<DescribeFlowsResponse, 'listed' | 'cursor'>> {
  const { after = '', isNewestFirst: reverse = false } = listing
  const state = listing.state === 'waiting-children' ? 'waiting' : listing.state
  const countMax = Math.min(listing.countMax, flowItemCountMax)
  const names: string[] = []
  for (const { name, row } of counts) {
    const prefix = listName(name, state)
    const count = Math.min(countMax - names.length, row[state] ?? 0)
    const from = after.startsWith(prefix) ? `${after}\0` : prefix
    if (count > 0 && from > after)
      names.push(...(await rows.names('l', { prefix, from, reverse }, count)))
  }
  const listed: FlowJobView[] = []
  for (const ref of names.map(lastPartOf)) {
    await index.yieldIfBusy()
    const job = rows.get('j', ref)
    if (job?.state === state && access.toSee(job.topic) === undefined)
      listed.push(views.viewOf(ref, job, { valueBytesMax: listedValueBytesMax }))
  }
  const cursor = names[countMax - 1]
  return { listed, ...(cursor !== undefined && { cursor }) }
}

/** Whether a response must come from the current leader. A deposed one may lack a job, or its latest run. */
export function needsConfirmation(
  { queries }: DescribeFlowsRequest,
  { results }: DescribeFlowsResponse,
): boolean {
  return results.some(
    ({ job, error }, at) => error === undefined && (job?.run ?? -1) < (queries[at]?.run ?? -1),
  )
}
