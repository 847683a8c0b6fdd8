/**
 * Injects silent disk corruption into the `raft` scenario: synced batches that are missing after a restart, and corrupt
 * snapshots. At most one voter loses its data at a time, because no consensus algorithm survives more.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type RaftChecker } from './raft-checker.ts'
import { type RaftMembers } from './raft-members.ts'
import { type SimRaftNode } from './raft-node.ts'
import { type RaftOperator } from './raft-operator.ts'

export interface CorruptionDeps {
  readonly members: RaftMembers
  readonly operator: RaftOperator
  readonly checker: RaftChecker
  readonly random: Random
  /** Returns the committed voters whose directories are not lost. */
  readonly voters: () => readonly SimRaftNode[]
  readonly isolate: (node: SimRaftNode, forMs: number) => void
  readonly after: (delayMs: number, work: () => void) => void
  readonly restart: (node: SimRaftNode, downMsMax: number) => void
  readonly count: (name: string) => void
}

/** How long some voters fall behind before another loses its batches. */
export const lagMs = 1000

export class RaftCorruption {
  readonly #deps: CorruptionDeps
  #hasLostState = false

  constructor(deps: CorruptionDeps) {
    this.#deps = deps
  }

  /**
   * Makes a voter lose synced batches at the worst moment: some voters have just reconnected and lack committed
   * batches, and the leader is isolated. The affected voter must not help to elect one of the lagging voters.
   */
  loseSynced(): void {
    const { members, random, voters, isolate, after } = this.#deps
    const leader = members.leader()
    const others = voters().filter((node) => node !== leader)
    const victim = others[random.below(others.length)]
    if (leader === undefined || victim === undefined) return
    const lagging = others.filter((node) => node !== victim).slice(0, others.length / 2)
    for (const node of lagging) isolate(node, lagMs)
    after(lagMs, () => {
      if (!victim.isUp() || !this.#deps.operator.canSpareOne()) return
      this.#deps.count('disks broken')
      this.#deps.checker.excuse(victim)
      this.#deps.restart(victim, 20)
      victim.disk().loseSynced(random)
      this.#deps.operator.noteCorruption(victim)
      isolate(leader, 4000)
    })
  }

  /**
   * Corrupts a node's newest snapshot. Usually the previous snapshot and the log can restore the state. At most once
   * per seed, all snapshots of a node are corrupted, so that it loses its data. That happens only if the quorum can
   * spare a voter.
   */
  corruptSnapshot(mayLoseState: boolean): void {
    const { members, operator, checker, random, restart, count } = this.#deps
    const nodes = members.all().filter((node) => node.isUp())
    const victim = nodes[random.below(Math.max(1, nodes.length))]
    if (victim === undefined) return
    const disk = victim.disk()
    // The core may already have advanced the log start, as for a leader's snapshot, with the disk about to follow.
    const start = Math.max(disk.contents().start, victim.raft()?.status().logStartOffset ?? 0)
    const valid = disk.snapshots().filter((one) => !one.isCorrupt && one.id.endOffset >= start)
    if (valid.length === 0) return
    if (mayLoseState && !this.#hasLostState && start > 0 && operator.canSpareOne()) {
      this.#hasLostState = true
      count('states lost')
      checker.excuse(victim)
      restart(victim, 20)
      disk.corruptSnapshots(Infinity)
      operator.noteCorruption(victim)
    } else if ((valid.length > 1 || start === 0) && disk.snapshots().at(-2)?.isCorrupt !== true) {
      // Only the two newest snapshots are retained, so a valid older one may be about to be deleted.
      count('snapshots corrupted')
      disk.corruptSnapshots(1)
    }
  }
}
