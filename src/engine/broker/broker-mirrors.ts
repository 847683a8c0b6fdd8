/** Gives the mirrors of a broker its parts. */
import { Mirrors } from '../mirror/mirrors.ts'
import { type BrokerParts } from './broker-parts.ts'
import { forward } from './handlers/forward.ts'

export function brokerMirrors(parts: BrokerParts): Mirrors {
  const { signal } = parts.background
  return new Mirrors({
    ...parts,
    applied: parts.replicas.applied,
    askController: async (api, request, deadlineAtMs) =>
      forward(parts, api, request, { deadlineAtMs, signal }),
    askBroker: async (to, call, timeoutMs) =>
      parts.peerLinks.request(to, call, { timeoutMs, signal }),
  })
}
