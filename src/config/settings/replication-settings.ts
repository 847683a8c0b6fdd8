/** Settings of partition replication. */
import { boolean, int, text } from '../define.ts'

const kib = 1024
const mib = 1024 * 1024

/** The value of `replica.selector.class` that enables fetch from follower (KIP-392). */
export const rackAwareSelector = 'org.apache.kafka.common.replica.RackAwareReplicaSelector'

/** Whether consumers may fetch from followers. */
export function hasFollowerReads(settings: { readonly 'replica.selector.class': string }): boolean {
  return settings['replica.selector.class'] === rackAwareSelector
}

export const replicationSettings = {
  'default.replication.factor': int(
    'dynamic',
    -1,
    'Default replication factor of a new topic. -1 means 3. In a smaller cluster, the topic then gains replicas as brokers join.',
    { min: 1, max: 1000, also: -1 },
  ),
  'min.insync.replicas': int(
    'topic',
    -1,
    'Minimum number of in-sync replicas for a write with acks=all to succeed. -1 means 2 for a replication factor of 3 or more, otherwise 1.',
    { min: 1, max: 1000, also: -1 },
  ),
  'unclean.leader.election.enable': boolean(
    'topic',
    false,
    'Whether a replica outside the ISR and the ELR may become leader when no other replica can. This can lose acknowledged records.',
  ),
  'replica.fetch.wait.max.ms': int(
    'static',
    2000,
    'Maximum time that a leader holds a follower’s fetch while it has no new records, in ms.',
    {
      min: 5,
    },
  ),
  'replica.fetch.response.max.bytes': int(
    'static',
    mib,
    'Maximum size of a fetch response to a follower, in bytes.',
    { min: kib },
  ),
  'replica.lag.time.max.ms': int(
    'static',
    10_000,
    'Time after which a follower that has not caught up is removed from the ISR, in ms.',
    { min: 100 },
  ),
  'replica.selector.class': text(
    'static',
    '',
    `Set to ${rackAwareSelector} to let consumers fetch from an in-sync follower in their own rack. With any other value, consumers fetch from the leader.`,
  ),
} as const
