/** The entropy port of the simulator. */
import { type Random } from '../../../base/random.ts'
import { uuidFromBytes } from '../../../base/uuid.ts'
import { type Entropy } from '../../../ports/entropy.ts'

/** Derives random numbers and UUIDs from one seeded stream. */
export function simEntropy(random: Random): Entropy {
  return {
    random: random.next,
    uuid: () => uuidFromBytes(Uint8Array.from({ length: 16 }, () => random.below(256))),
  }
}
