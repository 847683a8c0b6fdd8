/**
 * Fault injector that moves wall clocks forward or back by between a second and an hour, on one node or on all nodes at
 * once. The clocks are restored after a while, and at the latest when the faults end. Monotonic clocks never jump.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type ClusterNode, type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'

const jumpMsMin = 1000
export const jumpMsMax = 3_600_000
const durationMsMax = 4000

export class ClockJumps {
  readonly #cluster: SimCluster
  readonly #random: Random
  readonly #baseSkewsMs: ReadonlyMap<ClusterNode, number>
  #isStopped = false
  #count = 0

  constructor(cluster: SimCluster, random: Random) {
    this.#cluster = cluster
    this.#random = random
    this.#baseSkewsMs = new Map(cluster.nodes.map((node) => [node, node.machine.wallSkewMs]))
  }

  /** Returns the number of jumps so far. */
  count(): number {
    return this.#count
  }

  /** Injects jumps at a mean interval of `pauseMs` until `stop` is called. */
  start(pauseMs: number): void {
    this.#cluster.scheduler.after(pauseMs * (0.2 + 1.6 * this.#random.next()), () => {
      if (this.#isStopped) return
      this.#jump()
      this.start(pauseMs)
    })
  }

  /** Restores all clocks, and injects no more jumps. */
  stop(): void {
    this.#isStopped = true
    this.#restore(this.#cluster.nodes)
  }

  #jump(): void {
    const { nodes, scheduler, telemetry } = this.#cluster
    const one = nodes[this.#random.below(nodes.length)]
    const affected = this.#random.chance(0.5) || one === undefined ? nodes : [one]
    const sizeMs = Math.round(jumpMsMin * (jumpMsMax / jumpMsMin) ** this.#random.next())
    const jumpMs = this.#random.chance(0.6) ? sizeMs : -sizeMs
    this.#count += 1
    for (const node of affected) {
      node.machine.wallSkewMs = this.#baseSkewMs(node) + jumpMs
      telemetry.note(node.host, `fault: wall clock jumps by ${jumpMs} ms`)
    }
    scheduler.after(this.#random.next() * durationMsMax, () => {
      this.#restore(affected)
    })
  }

  #restore(nodes: readonly ClusterNode[]): void {
    for (const node of nodes) node.machine.wallSkewMs = this.#baseSkewMs(node)
  }

  #baseSkewMs(node: ClusterNode): number {
    return this.#baseSkewsMs.get(node) ?? 0
  }
}
