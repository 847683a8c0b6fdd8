/** Checks the group name of a call that a broker would accept for any name, so that a mistyped one is rejected. */
import { sleep } from '../../../../runtime/sleep.ts'
import { type GroupAdmin } from '../../../../client/admin/group-admin.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { CoordinatorClient } from '../../../../client/cluster/coordinator-client.ts'
import { type Deadline, remainingMs } from '../../../../client/cluster/deadline.ts'
import { existingTopic } from '../../../../client/cluster/request-any-broker.ts'
import { errorOfRejection, SluiceError } from '../../../../client/errors.ts'
import { topicsOf } from './retry-ownership.ts'

interface GroupUse {
  /** The option that names the group. */
  readonly option: string
  readonly group: string
  /** Called if the group does not exist. */
  readonly allowsNew: () => boolean | Promise<boolean>
}

/** An application may have just started the group's first worker, so a missing group is awaited this long. */
const joinMs = 3000
const pollMs = 200

/** Throws `INVALID_ARGUMENT` unless this is a valid `allowNewGroup` option. */
export function allowsNewGroup({
  allowNewGroup = false,
}: {
  readonly allowNewGroup?: unknown
}): boolean {
  if (typeof allowNewGroup === 'boolean') return allowNewGroup
  throw new SluiceError('INVALID_ARGUMENT', 'allowNewGroup must be true or false')
}

/** Rejects with `GROUP_ID_NOT_FOUND` if the group is of another type or missing. A denial is left to the call itself. */
export async function requireShareGroup(
  cluster: ClusterView,
  { option, group, allowsNew }: GroupUse,
  deadline: Deadline,
): Promise<void> {
  const { clock } = cluster.ports
  const untilMs = clock.nowMs() + Math.min(joinMs, remainingMs(clock, deadline) / 2)
  let found = await lookUpShareGroup(cluster, group, deadline)
  if (found === 'missing' && (await allowsNew())) return
  while (found === 'missing' && clock.nowMs() + pollMs <= untilMs) {
    await sleep(clock, pollMs, deadline.signal)
    found = await lookUpShareGroup(cluster, group, deadline)
  }
  if (found === 'accepted') return
  const message =
    found === 'missing'
      ? `${option} is ${group}, but there is no such share group: correct the name, or start its first worker. The SDK's option allowNewGroup accepts a group that has none yet`
      : `${option} is ${group}, which is not a share group: pass the group of a queue`
  throw new SluiceError('GROUP_ID_NOT_FOUND', message)
}

/**
 * Rejects with `GROUP_ID_NOT_FOUND` if a change of limits names a queue's topic instead of its group, because that queue
 * would run without the pause, the limit or the order.
 */
export async function rejectTopicName(
  deps: GroupLookups,
  name: string,
  deadline: Deadline,
): Promise<void> {
  const reader = await otherReaderOf(deps, name, deadline)
  if (reader === undefined) return
  throw new SluiceError(
    'GROUP_ID_NOT_FOUND',
    `there is no share group ${name}, and the topic ${name} is read by the group ${reader}: pass that name to pause, resume or limit its queue. To configure a new group ${name}, set its group configs`,
  )
}

interface GroupLookups {
  readonly cluster: ClusterView
  readonly groups: GroupAdmin
}

/** Returns a share group that reads the topic `name`, unless there is a share group of that name. */
async function otherReaderOf(
  { cluster, groups }: GroupLookups,
  name: string,
  given: Deadline,
): Promise<string | undefined> {
  const { clock } = cluster.ports
  const atMs = clock.nowMs() + Math.min(joinMs, remainingMs(clock, given) / 2)
  const deadline = { ...given, atMs }
  const call = (): { readonly timeoutMs: number } => ({
    timeoutMs: remainingMs(clock, deadline, 1),
  })
  try {
    if ((await lookUpShareGroup(cluster, name, deadline)) === 'accepted') return undefined
    if ((await existingTopic(cluster, name, deadline)) === undefined) return undefined
    for (const { groupId, type } of await groups.list(call()))
      if (
        type === 'share' &&
        groupId !== name &&
        topicsOf(await groups.describe(groupId, call())).includes(name)
      )
        return groupId
  } catch (cause) {
    // A pause must work while the groups cannot be listed.
    if (!(cause instanceof SluiceError)) throw cause
  }
  return undefined
}

/** A group that the caller may not describe, or that has such a topic, is accepted. */
export async function lookUpShareGroup(
  cluster: ClusterView,
  group: string,
  deadline: Deadline,
): Promise<'accepted' | 'missing' | 'other-type'> {
  const calls = new CoordinatorClient(cluster, { type: 'group', key: group, createsNothing: true })
  const outcome = await calls.request('describe-groups', { groupIds: [group] }, deadline)
  const described = outcome.ok ? outcome.value.groups[0] : undefined
  const error = outcome.ok ? described?.error : outcome
  if (error === undefined) return described?.type === 'share' ? 'accepted' : 'other-type'
  if (error.code === 'GROUP_ID_NOT_FOUND') return 'missing'
  if (error.code.endsWith('_AUTHORIZATION_FAILED')) return 'accepted'
  throw errorOfRejection({ ok: false, ...error })
}
