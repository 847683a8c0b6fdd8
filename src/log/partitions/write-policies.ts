/**
 * Resolves each partition's write policy, at most once per metadata image. Features register after construction,
 * because they depend on components that use this class.
 */
import { type MetadataImage } from '../../cluster/metadata/core/image/image.ts'
import { type HostedPartition } from './hosted-partition.ts'
import { writePolicyOf, type WritePolicy, type WriteRules } from './write-policy.ts'

/** Returns a feature's rules for a partition, or undefined if it has none. They may depend only on the arguments. */
export type WritePolicySource = (
  hosted: HostedPartition,
  image: MetadataImage,
) => Partial<WriteRules> | undefined

export class WritePolicies {
  readonly #image: () => MetadataImage
  readonly #sources: WritePolicySource[] = []

  constructor(image: () => MetadataImage) {
    this.#image = image
  }

  /** Call it before the first write. If two sources set the same rule, the later one wins. */
  add(sources: readonly WritePolicySource[]): void {
    this.#sources.push(...sources)
  }

  of(hosted: HostedPartition): WritePolicy {
    const image = this.#image()
    if (hosted.writePolicy?.imageOffset === image.offset) return hosted.writePolicy
    const rules: Partial<WriteRules> = {}
    for (const source of this.#sources) Object.assign(rules, source(hosted, image))
    hosted.writePolicy = writePolicyOf(hosted.config(), rules, image.offset)
    return hosted.writePolicy
  }
}
