/** Gives the mirrors of a broker its parts. */
import { type GroupCoordinator } from '../coordinator/group-coordinator.ts'
import { Mirrors } from '../mirror/mirrors.ts'
import { type BrokerParts } from './broker-parts.ts'
import { forward } from './handlers/forward.ts'

export function brokerMirrors(parts: BrokerParts, groups: GroupCoordinator): Mirrors {
  const { signal } = parts.background
  return new Mirrors({
    ...parts,
    fenceOffsets: async (sourceId, deadlineAtMs) => groups.fenceMirror(sourceId, deadlineAtMs),
    applied: parts.replicas.applied,
    askController: async (api, request, deadlineAtMs) =>
      forward(parts, api, request, { deadlineAtMs, signal }),
    askBroker: async (to, call, timeoutMs) =>
      parts.peerLinks.request(to, call, { timeoutMs, signal }),
  })
}
