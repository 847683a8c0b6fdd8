/**
 * Tells the leader about nodes that cannot reach it. Such a node sends its fetches or pre-votes to the other voters, and
 * each of them lists it in its own fetches. `cluster/controller/core/cluster/cut-off-brokers.ts` decides whether the leader resigns.
 *
 * Invariant: the resignations end even if no voter reaches every broker. A voter that has resigned no longer offers itself
 * as a successor, and resigns only a few times, until no node has looked for the leader for a while.
 */
import { type NodeId } from '../../base/id.ts'
import {
  type LeaderSeeker,
  type QuorumReplica,
  type VoterReport,
} from '../../protocol/core/api/quorum.ts'
import { type Clock } from '../../ports/clock.ts'
import { type PeerHandlers } from './incoming-requests.ts'

/** An observer asks the voters in turn, and waits for a timeout at each one that it cannot reach. */
const seekerAgeMsMax = 10_000
const seekerCountMax = 64
const successorLagMsMax = 2000
/** The preferred successor may lose the election. */
const resignationCountMax = 3
const calmMs = 600_000

export class LeaderSeekers {
  readonly #clock: Clock
  /** Undefined unless this node leads. */
  readonly #voters: () => readonly QuorumReplica[] | undefined
  readonly #heardAtMs = new Map<NodeId, number>()
  /** By voter, as of its last fetch. */
  readonly #reports = new Map<NodeId, readonly LeaderSeeker[]>()
  #resignationCount = 0
  #soughtAtMs = -Infinity

  constructor(clock: Clock, voters: () => readonly QuorumReplica[] | undefined) {
    this.#clock = clock
    this.#voters = voters
  }

  /** The list for this node's next fetch. */
  local(): readonly LeaderSeeker[] {
    const nowMs = this.#clock.nowMs()
    for (const [id, atMs] of this.#heardAtMs)
      if (nowMs - atMs > seekerAgeMsMax) this.#heardAtMs.delete(id)
    if (this.#currentResignationCount() > 0) return []
    return Array.from(this.#heardAtMs, ([nodeId, atMs]) => ({
      nodeId,
      ageMs: Math.round(nowMs - atMs),
    }))
  }

  /** The reports of the voters that could take over now. Empty once this node may no longer resign. */
  reports(): readonly VoterReport[] {
    if (this.#reports.size === 0 || this.#currentResignationCount() >= resignationCountMax)
      return []
    return (this.#voters() ?? []).flatMap(({ nodeId: voterId, lagMs, lastFetchMs }) => {
      const seekers = this.#reports.get(voterId)
      if (seekers === undefined || Math.max(lagMs, lastFetchMs) >= successorLagMsMax) return []
      return {
        voterId,
        seekers: seekers.map((one) => ({ ...one, ageMs: one.ageMs + lastFetchMs })),
      }
    })
  }

  /** Call when this node resigns because of the reports. */
  noteResignation(): void {
    this.#noteSought()
    this.#resignationCount += 1
    this.#reports.clear()
  }

  /** Adds the bookkeeping to two of the handlers. */
  wrap(
    handlers: Pick<PeerHandlers, 'quorum-fetch' | 'vote'>,
    isLeader: () => boolean,
  ): Pick<PeerHandlers, 'quorum-fetch' | 'vote'> {
    return {
      'quorum-fetch': async (request) => {
        const { replica, leaderSeekers } = request
        if (isLeader()) this.#noteReport(replica.nodeId, leaderSeekers)
        else this.#noteSeeker(replica.nodeId)
        return handlers['quorum-fetch'](request)
      },
      vote: async (request) => {
        this.#noteSeeker(request.candidate.nodeId)
        return handlers.vote(request)
      },
    }
  }

  #noteReport(id: NodeId, seekers: readonly LeaderSeeker[] | undefined): void {
    if (seekers === undefined) this.#reports.delete(id)
    else if (this.#voters()?.some(({ nodeId }) => nodeId === id) === true) {
      this.#noteSought()
      this.#reports.set(id, seekers.slice(0, seekerCountMax))
    }
  }

  #noteSeeker(id: NodeId): void {
    this.#noteSought()
    if (this.#heardAtMs.size < seekerCountMax || this.#heardAtMs.has(id))
      this.#heardAtMs.set(id, this.#clock.nowMs())
  }

  #noteSought(): void {
    this.#resignationCount = this.#currentResignationCount()
    this.#soughtAtMs = this.#clock.nowMs()
  }

  #currentResignationCount(): number {
    return this.#clock.nowMs() - this.#soughtAtMs < calmMs ? this.#resignationCount : 0
  }
}
