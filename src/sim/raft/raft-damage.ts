/**
 * Disks that go wrong without failing: synced batches that are gone after a restart, and snapshots whose bits have
 * flipped. Each may cost the quorum one voter's copy at a time, since no algorithm survives more.
 */
import { type Random } from '../../base/random.ts'
import { type RaftChecker } from './raft-checker.ts'
import { type RaftMembers } from './raft-members.ts'
import { type SimRaftNode } from './raft-node.ts'
import { type RaftOperator } from './raft-operator.ts'

export interface DamageParts {
  readonly members: RaftMembers
  readonly operator: RaftOperator
  readonly checker: RaftChecker
  readonly random: Random
  /** The committed voters whose directories are not lost. */
  readonly voters: () => readonly SimRaftNode[]
  readonly cutOff: (node: SimRaftNode, forMs: number) => void
  readonly after: (delayMs: number, work: () => void) => void
  readonly restart: (node: SimRaftNode, downMsMax: number) => void
  readonly count: (name: string) => void
}

export class RaftDamage {
  readonly #parts: DamageParts
  #hasLostState = false

  constructor(parts: DamageParts) {
    this.#parts = parts
  }

  /**
   * A voter's disk loses synced batches at the worst time: some voters have just come back and lack committed
   * batches, and the leader is cut off. The voter that lost batches must not help to elect them.
   */
  loseSynced(): void {
    const { members, random, voters, cutOff, after } = this.#parts
    const leader = members.leader()
    const others = voters().filter((node) => node !== leader)
    const victim = others[random.below(others.length)]
    if (leader === undefined || victim === undefined) return
    const lagging = others.filter((node) => node !== victim).slice(0, others.length / 2)
    for (const node of lagging) cutOff(node, 1000)
    after(1000, () => {
      if (!victim.isUp() || !this.#parts.operator.canSpareOne()) return
      this.#parts.count('disks broken')
      this.#parts.checker.excuse(victim)
      this.#parts.restart(victim, 20)
      victim.disk().loseSynced(random)
      this.#parts.operator.noteDamage(victim)
      cutOff(leader, 4000)
    })
  }

  /**
   * The newest snapshot of a node is damaged. Mostly the one before it and the log have the same state. Once all
   * snapshots of a node are damaged: a voter loses its copy then, and only if the others can do without it.
   */
  damageSnapshot(mayLoseState: boolean): void {
    const { members, operator, checker, random, restart, count } = this.#parts
    const nodes = members.all().filter((node) => node.isUp())
    const victim = nodes[random.below(Math.max(1, nodes.length))]
    if (victim === undefined) return
    const disk = victim.disk()
    // The node may have moved the start, as for a leader's snapshot, and the disk be about to follow.
    const start = Math.max(disk.contents().start, victim.raft()?.status().logStartOffset ?? 0)
    const sound = disk.snapshots().filter((one) => !one.isDamaged && one.id.endOffset >= start)
    if (sound.length === 0) return
    if (mayLoseState && !this.#hasLostState && start > 0 && operator.canSpareOne()) {
      this.#hasLostState = true
      count('states lost')
      checker.excuse(victim)
      restart(victim, 20)
      disk.damageSnapshots(Infinity)
      operator.noteDamage(victim)
    } else if ((sound.length > 1 || start === 0) && disk.snapshots().at(-2)?.isDamaged !== true) {
      // Only the two newest stay: a sound one before them may be about to go.
      count('snapshots damaged')
      disk.damageSnapshots(1)
    }
  }
}
