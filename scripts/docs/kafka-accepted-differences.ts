/**
 * The only list of differences between Kafka's responses and Sluice's. The compatibility page shows these entries, and
 * the differential test fails on any other difference: see `kafka-known-differences.ts`.
 */
import { kafkaBugs } from './kafka-accepted/kafka-bugs.ts'
import { moreCapable } from './kafka-accepted/more-capable.ts'
import { released } from './kafka-accepted/released.ts'
import { safer } from './kafka-accepted/safer.ts'

/** The grounds on which a difference is accepted, by their headings on the page. Any other difference is a bug. */
export const acceptedByGround = {
  'Sluice is safer': safer,
  'Sluice does more': moreCapable,
  'Bugs in Kafka': kafkaBugs,
  'Kept for programs written against earlier releases': released,
}

export const acceptedDifferences = Object.values(acceptedByGround).flat()
