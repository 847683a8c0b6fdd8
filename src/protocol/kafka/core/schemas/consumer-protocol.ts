/**
 * Kafka 4.3 schemas for the subscriptions and assignments of classic consumer groups, which the coordinator relays as
 * opaque bytes.
 */
import { type Schema } from '../schema.ts'

export const consumerSubscription = {
  versions: '0-3',
  flexible: 'none',
  fields: {
    topics: ['[]string', '0+'],
    userData: ['bytes', '0+', { nullable: '0+', default: null }],
    ownedPartitions: {
      versions: '1+',
      each: {
        topic: ['string', '1+'],
        partitions: ['[]int32', '1+'],
      },
    },
    generationId: ['int32', '2+', { default: -1 }],
    rackId: ['string', '3+', { nullable: '3+', default: null }],
  },
} as const satisfies Schema

export const consumerAssignment = {
  versions: '0-3',
  flexible: 'none',
  fields: {
    assignedPartitions: {
      versions: '0+',
      each: {
        topic: ['string', '0+'],
        partitions: ['[]int32', '0+'],
      },
    },
    userData: ['bytes', '0+', { nullable: '0+', default: null }],
  },
} as const satisfies Schema
