/** Responds to `describe-flows` from the index of a `__scheduled` leader. Every call can throw `StorageFault`. */
import { reject, type Outcome } from '../../../../protocol/core/api/error-code.ts'
import {
  type DescribeFlowsRequest,
  type DescribeFlowsResponse,
  type FlowFound,
  flowItemCountMax,
  type FlowJobView,
  flowPartBytes,
} from '../../core/api/flows.ts'
import { FlowAccess } from '../../core/flow/flow-access.ts'
import { lastPartOf, listName } from '../../core/flow/flow-rows.ts'
import { FlowViews } from '../../core/flow/flow-views.ts'
import { isReplaced, listedQueue } from '../../core/flow/queue-incarnations.ts'
import { type Sender } from '../../core/schedule/entry.ts'
import { type EntryValidator } from '../../core/schedule/entry-validator.ts'
import { type Dispatcher } from '../schedule/dispatcher.ts'

const responseBytesMax = 2 * flowPartBytes
const listedValueBytesMax = 1024

export async function describeFlows(
  { flows: { rows, peek }, index }: Dispatcher,
  { partition, queries, listing }: DescribeFlowsRequest,
  { validator, caller }: { readonly validator: EntryValidator; readonly caller: Sender },
): Promise<Outcome<DescribeFlowsResponse>> {
  const access = new FlowAccess(validator, caller)
  const views = new FlowViews({ rows, peek, image: validator.image, access, partition })
  const results: FlowFound[] = []
  for (const query of queries) {
    if (views.bytes >= responseBytesMax) break
    await index.yieldIfBusy()
    results.push(views.find(query))
  }
  if (listing === undefined)
    return { ok: true, value: { results, listed: [], waitingCount: 0, deadCount: 0 } }
  const { queue, isDead, countMax } = listing
  const denial = queue.includes(' ')
    ? reject('INVALID_REQUEST', 'not a queue name')
    : access.toSee(queue)
  if (denial !== undefined) return denial
  const own = listedQueue(queue, '')
  const names = (await rows.names('c', { prefix: own }, flowItemCountMax)).filter(
    (name) => !isReplaced(validator.image, queue, name.slice(own.length)),
  )
  let [waitingCount, deadCount] = [0, 0]
  const listed: FlowJobView[] = []
  // A restored queue has several incarnations.
  for (const name of [queue, ...names]) {
    const { waiting = 0, dead = 0 } = rows.get('c', name) ?? {}
    waitingCount += waiting
    deadCount += dead
    const leftCount = Math.min(countMax, flowItemCountMax) - listed.length
    const count = Math.min(leftCount, isDead ? dead : waiting)
    const prefix = listName(name, isDead ? 'dead' : 'waiting')
    for (const row of count === 0 ? [] : await rows.names('l', { prefix }, count)) {
      await index.yieldIfBusy()
      const job = rows.get('j', lastPartOf(row))
      if (job?.state !== (isDead ? 'dead' : 'waiting') || access.toSee(job.topic)) continue
      listed.push(views.viewOf(lastPartOf(row), job, { valueBytesMax: listedValueBytesMax }))
    }
  }
  return { ok: true, value: { results, listed, waitingCount, deadCount } }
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
