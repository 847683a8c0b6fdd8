/** Decides whether a quorum node may take part with what it found on its disk. */
import { type RaftStart } from '../../core/raft/raft-start.ts'
import { type Raft } from '../../core/raft/raft.ts'
import { StorageFault } from '../ports/fault.ts'
import { type Telemetry } from '../ports/telemetry.ts'

/**
 * Throws `StorageFault('corrupt')` for a controller that has lost its vote, and for a sole voter that has lost
 * what it answered for.
 */
export function checkStart(
  { saved, log, local, localEndpoint }: RaftStart,
  raft: Pick<Raft, 'status' | 'isShortOfMark'>,
  telemetry: Telemetry,
): void {
  const { nodeId } = local
  const { isVoter, voterCount } = raft.status()
  const isAlone = isVoter && voterCount === 1
  const isController = isVoter || localEndpoint !== undefined
  // Its epoch is saved before a record of that epoch can arrive: it may have voted, and could vote for another now.
  const hasForgotten = saved === undefined && ((log.epochs.at(-1) ?? log.start)?.epoch ?? 0) > 0
  if (isController && !isAlone && hasForgotten) {
    const message =
      'the file election, which records the vote of this controller, is missing: it could vote twice in one epoch. ' +
      'Restore the file, or replace this controller as after a disk failure: sluice quorum remove-voter --help'
    throw new StorageFault('corrupt', message)
  }
  if (isVoter && raft.isShortOfMark()) {
    const what = 'the metadata log is shorter than what this node acknowledged'
    if (isAlone) {
      throw new StorageFault('corrupt', `Node ${nodeId}: ${what}, and there is no other replica.`)
    }
    telemetry.log('warn', 'quorum-short-of-mark', { nodeId })
  }
  if (localEndpoint !== undefined && !isVoter && voterCount > 0) {
    telemetry.log('warn', 'quorum-not-a-voter', { nodeId })
  }
}
