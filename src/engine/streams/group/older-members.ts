/**
 * Finds the members of an application that run a release up to 2724cf4e. If the topology has a shared source
 * (`Topology.hasSharedSource`), their task IDs mean other tasks, so `LocalRunner` joins only after they have left.
 */
import { memberTimeOf } from '../../../core/topology/time/member-time.ts'
import { type ClusterView } from '../../client/cluster/cluster-view.ts'
import { CoordinatorClient } from '../../client/cluster/coordinator-client.ts'
import { errorOfRejection } from '../../client/errors.ts'
import { sleep } from '../../runtime/sleep.ts'

const pollIntervalMs = 250

/** Resolves once the group has no such member, or `signal` aborts. Calls `onWait` once if it has to wait. */
export async function awaitOlderMembersLeft(
  cluster: ClusterView,
  groupId: string,
  { signal, onWait }: { readonly signal: AbortSignal; readonly onWait: () => void },
): Promise<void> {
  const calls = new CoordinatorClient(cluster, { type: 'group', key: groupId })
  try {
    for (let isFirst = true; !signal.aborted; isFirst = false) {
      const outcome = await calls.request(
        'describe-groups',
        { groupIds: [groupId] },
        { atMs: Infinity, signal },
      )
      if (!outcome.ok) throw errorOfRejection(outcome)
      const older = outcome.value.groups[0]?.members.find(
        ({ memberId }) => memberTimeOf(memberId) === undefined,
      )
      if (older === undefined) return
      if (isFirst) {
        const reason = `${older.clientId} at ${older.host} runs an older release, which divides this topology into other tasks. This instance takes over when the last such instance has stopped`
        cluster.ports.telemetry.log('warn', 'streams-upgrade-waiting', { reason })
        onWait()
      }
      await sleep(cluster.ports.clock, pollIntervalMs, signal)
    }
  } catch (cause) {
    if (!signal.aborted) throw cause
  }
}
