/**
 * Finds out whether delivered jobs still hold their `uniqueId` or deduplication ID, for a leader of `__scheduled` that
 * has received another job with it. The share coordinator knows a plain job, and its flow one that has added children.
 */
import { present } from '../../../../base/assert.ts'
import { type BrokerDeps } from '../../../../log/broker/broker-deps.ts'
import { type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { shareStateTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { type FlowJobView } from '../../core/api/flows.ts'
import { type StoredJobState, successorsMax } from '../../core/api/jobs.ts'
import { type Rival } from '../../core/schedule/deduplication.ts'
import { type JobLocation } from '../../core/schedule/repeating/repeating.ts'
import { supersede, viewsInFlows } from '../flow/suspended-jobs.ts'
import { type ScheduleDeps } from '../schedule/schedule-deps.ts'
import { isUnfinished } from './describe-jobs.ts'
import { callShareCoordinator } from './share-storage.ts'

type Deps = BrokerDeps & Pick<ScheduleDeps, 'shareGroupsOf'>

/** The rivals must have one topic. */
export async function areIdsHeld(
  deps: Deps,
  rivals: readonly Rival[],
  deadlineAtMs: number,
): Promise<Outcome<readonly boolean[]>> {
  const results = rivals.map(() => true)
  if (!deps.metadata.current().topicIds.has(shareStateTopic)) return { ok: true, value: results }
  const states = await statesOf(deps, rivals, deadlineAtMs)
  if (!states.ok) return states
  const forgotten: (Rival & { readonly index: number })[] = []
  for (const [index, rival] of rivals.entries()) {
    const state = states.value[index]
    if (state === 'unknown') forgotten.push({ ...rival, index })
    else if (rival.isUnique) results[index] = isUnfinished(state)
  }
  const views = await currentViews(deps, forgotten, deadlineAtMs)
  if (!views.ok) return views
  const retriable: (JobLocation & { readonly index: number; readonly run: number })[] = []
  for (const [at, rival] of forgotten.entries()) {
    const view = views.value[at]
    if (!rival.isUnique) results[rival.index] = !(await hasEndedWindow(deps, rival, view))
    else if (view?.state === 'dead' || view?.state === 'cancelled')
      retriable.push({ ...rival, run: view.run })
    else results[rival.index] = isUnfinished(view?.state)
  }
  // The flow decides between this and a retry, so that the two jobs are never both unfinished.
  const superseded = await supersede(deps, retriable, deadlineAtMs)
  if (!superseded.ok) return superseded
  for (const [at, { index }] of retriable.entries()) results[index] = superseded.value[at] !== true
  return { ok: true, value: results }
}

/** Like a plain job, a cancelled one keeps its window by default if another share group reads it. */
async function hasEndedWindow(
  { shareGroupsOf }: Deps,
  { topicId, group }: Rival,
  view: FlowJobView | undefined,
): Promise<boolean> {
  if (view?.state !== 'cancelled') return false
  return view.releasesWindow ?? (await shareGroupsOf(topicId)).every((id) => id === group)
}

/** A job is cancelled as soon as its ticket is purged, although its flow learns that only seconds later. */
async function currentViews(
  deps: Deps,
  jobs: readonly JobLocation[],
  deadlineAtMs: number,
): Promise<Outcome<readonly (FlowJobView | undefined)[]>> {
  const read = await viewsInFlows(deps, jobs, deadlineAtMs)
  if (!read.ok) return read
  const views = [...read.value]
  const tickets = jobs.flatMap(({ group }, index) => {
    const view = views[index]
    return view?.position === undefined ? [] : { ...view.position, group, view, index }
  })
  const states = await statesOf(deps, tickets, deadlineAtMs)
  if (!states.ok) return states
  for (const [at, { view, index }] of tickets.entries())
    if (states.value[at] === 'cancelled') views[index] = { ...view, state: 'cancelled' }
  return { ok: true, value: views }
}

/** The jobs must have one topic and group. A dead job that was retried continues in its successor. */
async function statesOf(
  deps: Deps,
  jobs: readonly JobLocation[],
  deadlineAtMs: number,
): Promise<Outcome<readonly StoredJobState[]>> {
  const states = jobs.map((): StoredJobState => 'unknown')
  const pending = jobs.map(({ partition, offset }, index) => ({
    at: { partition, offset },
    index,
    stepCount: 0,
  }))
  while (pending.length > 0) {
    const { group: groupId, topicId } = present(jobs[0], 'a job to look up')
    const request = { groupId, topicId, jobs: pending.map(({ at }) => at) }
    const read = await callShareCoordinator(
      deps,
      groupId,
      () => ({ api: 'read-jobs', request }) as const,
      deadlineAtMs,
    )
    if (!read.ok) return read
    for (const { state, successor } of read.value.jobs) {
      const { index, stepCount } = present(pending.shift(), 'a requested job')
      states[index] = state
      if (successor !== undefined && stepCount < successorsMax)
        pending.push({ at: successor, index, stepCount: stepCount + 1 })
    }
  }
  return { ok: true, value: states }
}
