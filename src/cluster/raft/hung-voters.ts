/**
 * What the quorum does about metadata disks that hang. The leader learns of them, so that `sluice doctor` can name the
 * disk of a dedicated controller, and it resigns if its own disk hangs.
 *
 * A voter reports the hang in its fetches. Once it waits for a write it sends none, and its responses wait too. The
 * leader then repeats BeginQuorumEpoch, which the voter rejects with the same report.
 */
import { type NodeId } from '../../base/id.ts'
import { type Outcome, reject } from '../../protocol/core/api/error-code.ts'
import { type QuorumReplica } from '../../protocol/core/api/quorum.ts'
import { type Ports } from '../../ports/ports.ts'
import { sleep } from '../../runtime/sleep.ts'
import { describeHang, type DiskHang } from '../../runtime/disk-hang.ts'
import { type PeerHandlers } from './incoming-requests.ts'

interface HungVotersDeps {
  readonly nodeId: NodeId
  /** Of this node's metadata directory. */
  readonly hang: DiskHang | undefined
  /** Undefined unless this node leads. */
  readonly voters: () => readonly QuorumReplica[] | undefined
}

/** A combined node is demoted earlier, and uses this time to hand over its partitions. */
const resignAfterMs = 3000
const successorLagMsMax = 2000

export class HungVoters {
  readonly #deps: HungVotersDeps
  readonly #reports = new Map<NodeId, string>()

  constructor(deps: HungVotersDeps) {
    this.#deps = deps
  }

  /** The operation that hangs on this node. */
  local(): string | undefined {
    const hung = this.#deps.hang?.oldest()
    return hung && describeHang(hung)
  }

  /** Stores or clears a voter's report. */
  note(nodeId: NodeId, report: string | undefined): void {
    if (report === undefined) this.#reports.delete(nodeId)
    else if (this.#deps.voters()?.some((voter) => voter.nodeId === nodeId) === true)
      this.#reports.set(nodeId, report)
  }

  /** The leader's view of the voters, with their reports. */
  voters(): readonly QuorumReplica[] {
    return (this.#deps.voters() ?? []).map((voter) => {
      const { nodeId } = voter
      const hungDisk = nodeId === this.#deps.nodeId ? this.local() : this.#reports.get(nodeId)
      return { ...voter, ...(hungDisk !== undefined && { hungDisk }) }
    })
  }

  /** Adds the exchange of reports to two of the handlers. */
  wrap(handlers: PeerHandlers): Pick<PeerHandlers, 'quorum-fetch' | 'begin-quorum-epoch'> {
    return {
      'quorum-fetch': async (request) => {
        this.note(request.replica.nodeId, request.hungDisk)
        // An observer that looks for the leader must not wait for this node.
        const rejection = this.#deps.hang?.isHung() === true && this.#deps.voters() === undefined
        return rejection ? this.#reject() : handlers['quorum-fetch'](request)
      },
      'begin-quorum-epoch': async (request) => {
        const handling = handlers['begin-quorum-epoch'](request)
        if (this.#deps.hang?.isHung() !== true) return handling
        return Promise.race([Promise.resolve(this.#reject()), handling])
      },
    }
  }

  /**
   * Resigns whenever this node leads with a hung disk and the other voters can elect a leader without it. Otherwise it
   * stays, because it can still serve heartbeats. Runs until `signal` aborts.
   */
  async run(
    { clock, telemetry }: Pick<Ports, 'clock' | 'telemetry'>,
    resign: () => Promise<void>,
    signal: AbortSignal,
  ): Promise<void> {
    const { hang } = this.#deps
    if (hang === undefined) return
    while (!signal.aborted && (await hang.changed.until(() => hang.isHung(), { signal }))) {
      await sleep(clock, resignAfterMs, signal)
      const voters = this.voters()
      const healthy = voters.filter(
        ({ hungDisk, lagMs, lastFetchMs }) =>
          hungDisk === undefined && Math.max(lagMs, lastFetchMs) < successorLagMsMax,
      )
      if (!hang.isHung() || 2 * healthy.length <= voters.length) continue
      telemetry.log('warn', 'controller-resigned', { reason: this.local() })
      await resign()
    }
  }

  #reject(): Outcome<never> {
    return reject('KAFKA_STORAGE_ERROR', this.local() ?? '')
  }
}
