/** Implements the `Entropy` port with the host's random sources. */
import { randomBytes } from 'node:crypto'
import { type Entropy } from '../../ports/entropy.ts'

/** Random numbers come from `Math.random`, and IDs from the system's cryptographic generator. */
export function systemEntropy(): Entropy {
  return {
    random: () => Math.random(),
    // As in Kafka, none starts with a dash. A job ID starts with a topic ID, and a command would take it for an option.
    uuid: () => randomBytes(16).toString('base64url').replace(/^-/, '_'),
  }
}
