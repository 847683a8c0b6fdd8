/**
 * Detects joined topics that were written with different partitioners. It compares the first keys of each input with
 * Kafka's default partitioner. Topics that all deviate from it may still agree with each other, and are not reported.
 */
import { type CopartitionGroup } from './graph.ts'

const sampleCountMax = 100
/** A topic uses the default partitioner if another one would match its sample with less than this probability. */
const coincidenceMax = 0.001

interface Sample {
  count: number
  /** The probability that another partitioner would have matched the sample. Undefined once a key has deviated. */
  coincidence: number | undefined
}

export class PartitionerCheck {
  #groups: readonly CopartitionGroup[]
  readonly #samples = new Map<string, Sample>()

  constructor(groups: readonly CopartitionGroup[]) {
    this.#groups = groups
    for (const topic of groups.flatMap(({ topics }) => topics))
      this.#samples.set(topic, { count: 0, coincidence: 1 })
  }

  needsSample(topic: string): boolean {
    return (this.#samples.get(topic)?.count ?? Infinity) < sampleCountMax
  }

  /** Adds one key. Returns the operators whose inputs have turned out to disagree, each only once. */
  add(topic: string, isDefault: boolean, partitionCount: number): readonly string[] {
    const sample = this.#samples.get(topic)
    if (sample === undefined) return []
    sample.count++
    if (sample.coincidence !== undefined)
      sample.coincidence = isDefault ? sample.coincidence / partitionCount : undefined
    const found = this.#groups.filter(({ topics }) => {
      const all = topics.map((name) => this.#samples.get(name)?.coincidence)
      return all.includes(undefined) && all.some((coincidence = 1) => coincidence < coincidenceMax)
    })
    this.#groups = this.#groups.filter((group) => !found.includes(group))
    return found.map(({ operator }) => operator)
  }
}
