/**
 * Asks the other initial controllers whether a directory ID has already been a voter. An empty disk that took such an ID
 * would have forgotten its votes and the entries that it acknowledged.
 *
 * The question is a pre-vote, which changes nothing. Its response has the generations of all voters
 * (`cluster/raft/core/rollback-guard.ts`), and a voter that has never run has none. If no controller responds, the cluster is
 * taken to be new. The rollback guard then treats the empty disk like any older copy.
 */
import { type ClusterId, type Epoch, epoch, offset } from '../base/id.ts'
import { protocolVersions } from '../protocol/core/api/hello.ts'
import { type VoteResponse } from '../protocol/core/api/quorum.ts'
import { TransportFault } from '../ports/fault.ts'
import { type Ports } from '../ports/ports.ts'
import { sleep } from '../runtime/sleep.ts'
import { type InitialController } from './format-node.ts'

const requestTimeoutMs = 2000
const retryMs = 250

interface Question {
  readonly clusterId: ClusterId
  readonly self: InitialController
  readonly others: readonly InitialController[]
  /** How long to retry controllers that may be starting at the same time. */
  readonly waitMs: number
}

export async function hasBeenVoter(
  ports: Pick<Ports, 'clock' | 'transport'>,
  question: Question,
): Promise<boolean> {
  const { clock } = ports
  const { self, waitMs } = question
  const deadlineMs = clock.nowMs() + waitMs
  let silent = question.others
  for (;;) {
    const responses = await Promise.all(silent.map(async (other) => ask(ports, question, other)))
    const generations = responses.flatMap((response) => response?.generations ?? [])
    if (generations.some((one) => one.directoryId === self.directoryId && one.generation > 0))
      return true
    silent = silent.filter((_, index) => responses[index] === undefined)
    if (silent.length === 0 || clock.nowMs() >= deadlineMs) return false
    await sleep(clock, retryMs)
  }
}

/** Returns undefined if the controller does not respond, or has moved to another epoch. */
async function ask(
  { transport }: Pick<Ports, 'transport'>,
  { clusterId, self }: Question,
  other: InitialController,
): Promise<VoteResponse | undefined> {
  const { min: protocolMin, max: protocolMax } = protocolVersions
  const hello = { clusterId, protocolMin, protocolMax, clientId: 'sluice-format', features: [] }
  const { host, port } = other.endpoint
  const channel = transport.connect({ host, port, role: 'broker', hello })
  const preVote = async (at: Epoch): Promise<VoteResponse | undefined> => {
    const request = {
      clusterId,
      candidate: { nodeId: self.nodeId, directoryId: self.directoryId },
      voter: { nodeId: other.nodeId, directoryId: other.directoryId },
      epoch: at,
      lastEpoch: epoch(0),
      lastOffset: offset(0),
      isPreVote: true,
    }
    const outcome = await channel.request('vote', request, { timeoutMs: requestTimeoutMs })
    return outcome.ok ? outcome.value : undefined
  }
  try {
    // A request from an older epoch gets only the current epoch in return.
    const first = await preVote(epoch(0))
    const response =
      first?.error === 'FENCED_LEADER_EPOCH' ? await preVote(first.leader.epoch) : first
    return response?.error === 'FENCED_LEADER_EPOCH' ? undefined : response
  } catch (cause) {
    if (cause instanceof TransportFault) return undefined
    throw cause
  } finally {
    await channel.close()
  }
}
