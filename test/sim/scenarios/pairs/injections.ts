/**
 * What a seed of the `pairs` scenario has injected, and what the cluster still owes its clients despite that. These
 * rules see only the faults and the placement of the replicas. An ISR, a demotion or a quarantine excuses nothing.
 */
import { metadataPath } from '../recovery/disk-loss.ts'

export interface PlacedReplica {
  readonly node: number
  readonly directory: string
}

export interface PlacedPartition {
  readonly topic: string
  readonly partition: number
  /** For example, `plain-0`. */
  readonly name: string
  readonly replicas: readonly PlacedReplica[]
}

/** A demotion and a slow disk are not listed, because they excuse nothing. */
export type Injection =
  /** `down`: stopped or cut off. `crashed`: started again after a crash. */
  | { readonly type: 'down' | 'crashed'; readonly node: number }
  /** `unwritable`: hung or full. `low`: below its reserve. `wiped`: replaced by an empty disk. */
  | ({ readonly type: 'unwritable' | 'low' | 'wiped' } & PlacedReplica)
  | { readonly type: 'flipped'; readonly node: number; readonly recordId: string }

export class Injections {
  readonly #voters: readonly number[]
  #injected: readonly Injection[] = []

  constructor(voters: readonly number[]) {
    this.#voters = voters
  }

  add(injection: Injection): void {
    this.#injected = [...this.#injected, injection]
  }

  /** Ends all faults. Destroyed bytes stay destroyed. */
  heal(): void {
    this.#injected = this.#injected.filter(({ type }) => type === 'flipped' || type === 'wiped')
  }

  /** Whether the conditions of the failover guarantee hold for a partition with the default `min.insync.replicas`. */
  mustAcceptWrites({ replicas }: PlacedPartition): boolean {
    if (2 * this.#voters.filter((node) => this.#isRunning(node)).length <= this.#voters.length)
      return false
    const working = replicas.filter((replica) => this.#isWorking(replica))
    if (working.length < (replicas.length >= 3 ? 2 : 1)) return false
    if (working.every((replica) => this.#has('low', replica))) return false
    const [only, ...others] = working
    if (only === undefined || others.length > 0) return true
    // A crash may have cost a lone replica records that only its peer has.
    return !this.#has('crashed', only) || replicas.every(({ node }) => this.#isRunning(node))
  }

  /** Whether a record has an intact copy on a replica that works now. */
  hasIntactCopy({ replicas }: PlacedPartition, recordId: string): boolean {
    return replicas.some(
      (replica) =>
        this.#isWorking(replica) &&
        !this.#has('wiped', replica) &&
        !this.#injected.some(
          (one) => one.type === 'flipped' && one.node === replica.node && one.recordId === recordId,
        ),
    )
  }

  #isWorking(replica: PlacedReplica): boolean {
    return this.#isRunning(replica.node) && !this.#has('unwritable', replica)
  }

  /** A node that cannot store the metadata log has failed as a whole. */
  #isRunning(node: number): boolean {
    const metadata = { node, directory: metadataPath }
    return !this.#has('down', metadata) && !this.#has('unwritable', metadata)
  }

  #has(type: Injection['type'], { node, directory }: PlacedReplica): boolean {
    return this.#injected.some(
      (one) =>
        one.type === type &&
        one.node === node &&
        (!('directory' in one) || one.directory === directory),
    )
  }
}
