/**
 * Fails file operations of a cluster's nodes: a sync with any error, which leaves its pages clean, and every call that needs
 * a descriptor. Neither destroys an acknowledged record, so they may hit all replicas at once and no checker allows for them.
 */
import { type Random } from '../../../../src/base/random.ts'
import { type DiskFault, diskFaultCodes } from '../../../../src/testkit/sim/disk/sim-disk-faults.ts'
import { type ClusterNode, type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'

const durationMsMax = 3000
const allNodesShare = 0.3

export class FileFaults {
  readonly #cluster: SimCluster
  readonly #directories: readonly string[]
  readonly #random: Random
  readonly #active = new Set<{ readonly node: ClusterNode; readonly fault: DiskFault }>()

  constructor(cluster: SimCluster, logDirectories: readonly string[], random: Random) {
    this.#cluster = cluster
    this.#directories = [
      ...logDirectories,
      ...logDirectories.map((path) => `${path}/segments`),
      '/metadata',
    ]
    this.#random = random
  }

  failSync(node: ClusterNode): void {
    const random = this.#random
    const code = diskFaultCodes.sync[random.below(diskFaultCodes.sync.length)] ?? 'io'
    const pathPrefix = this.#directories[random.below(this.#directories.length)] ?? ''
    this.#inject(node, { on: 'sync', code, afterCount: random.below(6), pathPrefix })
  }

  exhaustDescriptors(node: ClusterNode): void {
    this.#inject(node, { on: 'open', code: 'no-descriptors', afterCount: 0, isPersistent: true })
  }

  /** Ends all faults. */
  stop(): void {
    for (const { node, fault } of this.#active) this.#end(node, fault)
    this.#active.clear()
  }

  #inject(target: ClusterNode, fault: DiskFault): void {
    const { nodes, scheduler, telemetry } = this.#cluster
    for (const node of this.#random.chance(allNodesShare) ? nodes : [target]) {
      const active = { node, fault }
      this.#active.add(active)
      node.machine.disk.faults.inject(fault)
      telemetry.note(node.host, `fault: ${fault.code} on ${fault.on} in ${fault.pathPrefix ?? '/'}`)
      scheduler.after(this.#random.next() * durationMsMax, () => {
        if (this.#active.delete(active)) this.#end(node, fault)
      })
    }
  }

  /** A directory stays offline after an I/O or permission error, so the operator restarts its node. */
  #end(node: ClusterNode, fault: DiskFault): void {
    node.machine.disk.faults.cancel(fault)
    if ((fault.code !== 'io' && fault.code !== 'denied') || !node.shouldRun) return
    this.#cluster.stop(node, 'kill')
    this.#cluster.start(node)
  }
}
