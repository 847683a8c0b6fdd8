/**
 * The network partitions of the `raft` scenario. Each one blocks a single direction between two nodes until a deadline.
 */
import { type SimRaftNode } from './raft-node.ts'

export class NetworkPartitions {
  readonly #untilMs = new Map<string, number>()

  /** Drops every message from `from` to `to` until `untilMs`. */
  cut(from: SimRaftNode, to: SimRaftNode, untilMs: number): void {
    this.#untilMs.set(nameOf(from, to), untilMs)
  }

  /** Isolates a node from `others` in both directions. */
  isolate(node: SimRaftNode, others: readonly SimRaftNode[], untilMs: number): void {
    for (const other of others) {
      this.cut(node, other, untilMs)
      this.cut(other, node, untilMs)
    }
  }

  isCut(from: SimRaftNode, to: SimRaftNode, nowMs: number): boolean {
    return nowMs < (this.#untilMs.get(nameOf(from, to)) ?? -Infinity)
  }

  /** Heals all partitions. */
  clear(): void {
    this.#untilMs.clear()
  }
}

function nameOf(from: SimRaftNode, to: SimRaftNode): string {
  return `${from.key.nodeId}>${to.key.nodeId}`
}
