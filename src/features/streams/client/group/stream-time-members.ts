/**
 * Members with stream time send no watermarks, so a member with watermarks cannot share an application's tasks with them.
 * `LocalRunner` therefore joins only after they have left.
 */
import { type DescribedMember } from '../../../../protocol/core/api/consumer-groups.ts'
import { usesStreamTime } from '../../core/topology/time/member-time.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { CoordinatorClient } from '../../../../client/cluster/coordinator-client.ts'
import { errorOfRejection } from '../../../../client/errors.ts'
import { type Telemetry } from '../../../../ports/telemetry.ts'
import { sleep } from '../../../../runtime/sleep.ts'

const pollIntervalMs = 250

/** Resolves once the group has no such member, or `signal` aborts. Calls `onWait` once if it has to wait. */
export async function awaitStreamTimeMembersLeft(
  cluster: ClusterView,
  groupId: string,
  options: { readonly signal: AbortSignal; readonly onWait: () => void },
): Promise<void> {
  const { signal, onWait } = options
  const calls = new CoordinatorClient(cluster, { type: 'group', key: groupId })
  try {
    for (let isFirst = true; !signal.aborted; isFirst = false) {
      const outcome = await calls.request(
        'describe-groups',
        { groupIds: [groupId] },
        { atMs: Infinity, signal },
      )
      if (!outcome.ok) throw errorOfRejection(outcome)
      const member = outcome.value.groups[0]?.members.find(({ memberId }) =>
        usesStreamTime(memberId),
      )
      if (member === undefined) return
      if (isFirst) {
        logWait(cluster.ports.telemetry, member)
        onWait()
      }
      await sleep(cluster.ports.clock, pollIntervalMs, signal)
    }
  } catch (cause) {
    if (!signal.aborted) throw cause
  }
}

export function logWait(telemetry: Telemetry, { clientId, host }: DescribedMember): void {
  const reason = `${clientId} at ${host} uses stream time: it has time: 'stream-time', or a version that needs no watermarks. This instance runs no tasks until the last such instance has stopped`
  telemetry.log('warn', 'streams-upgrade-waiting', { reason })
}
