/**
 * Checks that a purge of a retry topic discards only the jobs of one queue. A purge cancels everything that is
 * scheduled for the topic, and moves the group past everything in it, so it must not start if another queue has a job
 * in either place.
 */
import { retryQueueOf } from '../../../../protocol/core/record/retry-headers.ts'
import { commandLine } from '../../../../base/command-line.ts'
import { defaultRetryTopic } from '../../../../cluster/ownership/core/names.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { rejectOption } from '../../../../client/handler/options.ts'
import { type CallOptions } from '../../../../client/records.ts'
import { type GroupAdmin, type GroupDetail } from '../../../../client/admin/group-admin.ts'
import { readTopic, type TopicReadDeps } from './read-topic.ts'
import { type ScheduledClient } from '../schedules/scheduled-admin.ts'

interface OwnershipDeps extends TopicReadDeps {
  readonly groups: GroupAdmin
  readonly scheduledClient: ScheduledClient
}

interface PurgedRetries {
  readonly topic: string
  readonly retryTopic: string
  readonly group: GroupDetail
  readonly call: CallOptions
}

/** Throws `INVALID_ARGUMENT` if the purge would discard a job of another queue, or might. */
export async function requireOwnRetries(deps: OwnershipDeps, purge: PurgedRetries): Promise<void> {
  const { topic, retryTopic } = purge
  const { group } = purge.group
  const unknown = { isScheduled: false, isDue: false }
  for await (const { queue, state } of unfinishedRetries(deps, purge)) {
    if (queue === '' && retryTopic !== defaultRetryTopic(topic, group))
      rejectOption(
        `${retryTopic} has records that are not retries, so it may be the topic of another queue. Check the workers' retry.topic. ${discardAllAdvice(purge)}`,
      )
    const [, ownerTopic, ownerGroup] = /^(\S+) (.+)$/s.exec(queue ?? '') ?? []
    if (ownerGroup === undefined) unknown[state] = true
    // Each group has its own delivery state, so another group still receives a retry that is due.
    else if (ownerGroup === group ? ownerTopic !== topic : state === 'isScheduled')
      rejectShared(purge, `it also holds jobs of topic ${ownerTopic} and group ${ownerGroup}`)
  }
  if (!unknown.isScheduled && !unknown.isDue) return
  const unnamed = 'some of its retries do not name their queue'
  const other = topicsOf(purge.group).find((name) => name !== topic && name !== retryTopic)
  if (other !== undefined) rejectShared(purge, `${unnamed}, and group ${group} also reads ${other}`)
  const reader = unknown.isScheduled ? await otherReaderOf(deps.groups, purge) : undefined
  if (reader !== undefined)
    rejectShared(purge, `${unnamed}, and group ${reader} also reads the retry topic ${retryTopic}`)
}

export function topicsOf({ partitions }: GroupDetail): readonly string[] {
  return [...new Set(partitions.map(({ topic }) => topic))]
}

/** Scheduled records come first, so that one that is delivered in the meantime is found in the topic. */
async function* unfinishedRetries(
  deps: OwnershipDeps,
  { retryTopic, group, call }: PurgedRetries,
): AsyncGenerator<{ readonly queue: string | undefined; readonly state: 'isScheduled' | 'isDue' }> {
  const { scheduledClient } = deps
  const partitionCount = await scheduledClient.partitionCount(call)
  for (let partition = 0; partition < partitionCount; partition++)
    for await (const page of scheduledClient.pages(
      { topic: retryTopic, isDead: false },
      partition,
      call,
    ))
      yield* page.map(({ retryQueue }) => ({ queue: retryQueue, state: 'isScheduled' }) as const)
  const known = group.partitions.filter(({ topic }) => topic === retryTopic)
  const from = ({ partition }: { readonly partition: number }): number | 'earliest' =>
    known.find((one) => one.partition === partition)?.committed ?? 'earliest'
  for await (const { headers } of readTopic(deps, retryTopic, from))
    yield { queue: retryQueueOf(headers), state: 'isDue' }
}

async function otherReaderOf(
  groups: GroupAdmin,
  { retryTopic, group, call }: PurgedRetries,
): Promise<string | undefined> {
  for (const { groupId, type } of await groups.list(call)) {
    if (type !== 'share' || groupId === group.group) continue
    const other = await groups.describe(groupId, call).catch((cause: unknown) => {
      if (cause instanceof SluiceError && cause.code === 'GROUP_ID_NOT_FOUND') return undefined
      throw cause
    })
    if (other !== undefined && topicsOf(other).includes(retryTopic)) return groupId
  }
  return undefined
}

function rejectShared(purge: PurgedRetries, reason: string): never {
  return rejectOption(
    `the retry topic ${purge.retryTopic} cannot be purged for one queue, because ${reason}. Nothing was discarded. Purge again when those jobs have finished, and give each queue its own retry.topic. ${discardAllAdvice(purge)}`,
  )
}

function discardAllAdvice({ retryTopic, group }: PurgedRetries): string {
  const command = commandLine('queue purge', [retryTopic], { group: group.group, scheduled: true })
  return `To discard all jobs in ${retryTopic}, run: ${command}`
}
