/**
 * Records the new addresses of voters that have moved. The majorities stay the same, so one entry may change them all.
 * Only an address in `controller.quorum.bootstrap.servers` counts, because a node may advertise one that its peers
 * cannot reach.
 */
import { type Endpoint } from '../../../protocol/core/api/endpoint.ts'
import { type ReplicaKey } from '../../../protocol/core/api/quorum.ts'
import { type QuorumState } from './quorum-state.ts'
import { isSameReplica, VoterSet } from './voter-set.ts'

interface ReportedEndpoint {
  readonly key: ReplicaKey
  readonly endpoint: Endpoint | undefined
}

/** Limits the growth of the log if two copies of one voter run at different addresses. */
const intervalMs = 1000

/** One leader's part. It may be polled only after an entry of that leader's epoch is committed. */
export class AddressRecorder {
  #nextAtMs = -Infinity

  poll(state: QuorumState, replicas: readonly ReportedEndpoint[], nowMs: number): void {
    if (nowMs < this.#nextAtMs || !state.isVoterSetCommitted()) return
    const { voters } = state.voters()
    const next = voters.map((voter) => {
      const [recorded] = voter.endpoints
      const reported = isSameReplica(voter, state.local)
        ? state.localEndpoint
        : replicas.find(({ key }) => isSameReplica(key, voter))?.endpoint
      if (recorded === undefined || recorded.listener !== reported?.listener) return voter
      const isReported = ({ host, port }: Pick<Endpoint, 'host' | 'port'>): boolean =>
        host === reported.host && port === reported.port
      const hasMoved = !isReported(recorded) && state.listedAddresses.some(isReported)
      return hasMoved ? { ...voter, endpoints: [reported] } : voter
    })
    if (next.every((voter, index) => voter === voters[index])) return
    state.appendVoters(new VoterSet(next))
    this.#nextAtMs = nowMs + intervalMs
  }
}
