/**
 * Finds the members of an application with which this one cannot share tasks, so that `LocalRunner` joins only after they
 * have left. Members with stream time send no watermarks. If the topology has a shared source
 * (`Topology.hasSharedSource`), the task IDs of a release up to 0.4.0 mean other tasks.
 */
import { type DescribedMember } from '../../../../protocol/core/api/consumer-groups.ts'
import { memberTimeOf, usesStreamTime } from '../../core/topology/time/member-time.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { CoordinatorClient } from '../../../../client/cluster/coordinator-client.ts'
import { errorOfRejection } from '../../../../client/errors.ts'
import { type Telemetry } from '../../../../ports/telemetry.ts'
import { sleep } from '../../../../runtime/sleep.ts'

const pollIntervalMs = 250

/** Resolves once the group has no such member, or `signal` aborts. Calls `onWait` once if it has to wait. */
export async function awaitOlderMembersLeft(
  cluster: ClusterView,
  groupId: string,
  options: {
    readonly usesWatermarks: boolean
    readonly signal: AbortSignal
    readonly onWait: () => void
  },
): Promise<void> {
  const { usesWatermarks, signal, onWait } = options
  const calls = new CoordinatorClient(cluster, { type: 'group', key: groupId })
  try {
    for (let isFirst = true; !signal.aborted; isFirst = false) {
      const outcome = await calls.request(
        'describe-groups',
        { groupIds: [groupId] },
        { atMs: Infinity, signal },
      )
      if (!outcome.ok) throw errorOfRejection(outcome)
      const older = outcome.value.groups[0]?.members.find(({ memberId }) =>
        usesWatermarks ? usesStreamTime(memberId) : memberTimeOf(memberId) === undefined,
      )
      if (older === undefined) return
      if (isFirst) {
        logWait(cluster.ports.telemetry, older)
        onWait()
      }
      await sleep(cluster.ports.clock, pollIntervalMs, signal)
    }
  } catch (cause) {
    if (!signal.aborted) throw cause
  }
}

export function logWait(telemetry: Telemetry, { clientId, host, memberId }: DescribedMember): void {
  const difference =
    memberTimeOf(memberId) === undefined
      ? 'runs an older release'
      : "uses stream time: it has time: 'stream-time', or a version that needs no watermarks"
  const reason = `${clientId} at ${host} ${difference}. This instance runs no tasks until the last such instance has stopped`
  telemetry.log('warn', 'streams-upgrade-waiting', { reason })
}
