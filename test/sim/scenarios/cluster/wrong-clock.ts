/**
 * Fault injector that restarts one node with a wall clock that is days ahead or behind. The clock stays wrong through
 * the node's later restarts, and in half the seeds also after the faults have ended.
 */
import { present } from '../../../../src/base/assert.ts'
import { type Random } from '../../../../src/base/random.ts'
import { type ClusterNode, type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'

const dayMs = 86_400_000
/** More than every default retention. */
const errorDaysMin = 8
const errorDaysMax = 400

export class WrongClock {
  readonly #cluster: SimCluster
  readonly #random: Random
  #wrong: { readonly node: ClusterNode; readonly errorMs: number } | undefined
  #count = 0

  constructor(cluster: SimCluster, random: Random) {
    this.#cluster = cluster
    this.#random = random
  }

  count(): number {
    return this.#count
  }

  /** Injects the fault within `withinMs`. `restart` must stop the node at once. */
  start(withinMs: number, restart: (node: ClusterNode) => void): void {
    const { nodes, scheduler, telemetry } = this.#cluster
    const random = this.#random
    scheduler.after(random.next() * withinMs, () => {
      const node = present(nodes[random.below(nodes.length)], 'a node')
      const days = errorDaysMin + random.below(errorDaysMax - errorDaysMin)
      const errorMs = (random.chance(0.6) ? days : -days) * dayMs
      telemetry.note(node.host, `fault: restart with a clock that is ${errorMs / dayMs} days ahead`)
      restart(node)
      node.machine.wallSkewMs += errorMs
      this.#count += 1
      if (random.chance(0.5)) this.#wrong = { node, errorMs }
    })
  }

  /** Corrects the clock, unless it is to stay wrong. */
  stop(): void {
    if (this.#wrong !== undefined) this.#wrong.node.machine.wallSkewMs -= this.#wrong.errorMs
    this.#wrong = undefined
  }
}
