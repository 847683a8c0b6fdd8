/** Settings of the group coordinator, the transaction coordinator and idempotent producers. */
import { int } from '../define.ts'

const minute = 60_000
const day = 86_400_000

export const assignmentDelayLimits = { max: 60_000 }

/** The limits of a group's own heartbeat interval. */
export const heartbeatLimits = { min: 100, max: 2_147_483_647 }
/** The minimum is two heartbeats at the default interval. */
export const sessionLimits = { min: 10_000 }

export const coordinatorSettings = {
  'producer.id.expiration.ms': int(
    'dynamic',
    day,
    'Time after which a partition forgets an idle idempotent producer, in ms. The check runs a hundred times in this period.',
    { min: 1000 },
  ),
  'group.consumer.session.timeout.ms': int(
    'static',
    45_000,
    'Time without a heartbeat after which a member is removed from a consumer group (KIP-848), in ms.',
    { min: 100 },
  ),
  'group.consumer.heartbeat.interval.ms': int(
    'static',
    5000,
    'Heartbeat interval of consumer group members (KIP-848), in ms.',
    { min: 10 },
  ),
  'group.consumer.assignment.interval.ms': int(
    'dynamic',
    0,
    'Minimum time between two assignments of a consumer group (KIP-848), in ms. Membership changes within this time cause one rebalance.',
    assignmentDelayLimits,
  ),
  'group.max.size': int('static', 10_000, 'Maximum number of members in a group.', { min: 1 }),
  'group.min.session.timeout.ms': int(
    'static',
    6000,
    'Minimum session timeout that a member of a classic group may request, in ms.',
    { min: 1 },
  ),
  'group.max.session.timeout.ms': int(
    'static',
    30 * minute,
    'Maximum session timeout that a member of a classic group may request, in ms.',
    { min: 1 },
  ),
  'group.initial.rebalance.delay.ms': int(
    'static',
    3000,
    'Time that a new classic group waits for more members before its first rebalance, in ms.',
  ),
  'offsets.retention.minutes': int(
    'static',
    -1,
    'Time for which the committed offsets of an empty group are retained, in minutes. With -1, they are retained until the group or their topic is deleted.',
    { min: 1, also: -1 },
  ),
  'offsets.retention.check.interval.ms': int(
    'static',
    10 * minute,
    'Interval between checks for expired committed offsets, in ms.',
    { min: 1 },
  ),
  'offset.metadata.max.bytes': int(
    'static',
    4096,
    'Maximum size of the metadata string in an offset commit.',
  ),
  'offsets.topic.num.partitions': int(
    'static',
    50,
    'Number of partitions of __consumer_offsets. Applies only when the topic is created.',
    { min: 1, max: 10_000 },
  ),
  'offsets.topic.replication.factor': int(
    'static',
    3,
    'Replication factor of __consumer_offsets. With fewer brokers the topic starts smaller and gains replicas as brokers join.',
    { min: 1, max: 100 },
  ),
  'transaction.state.log.num.partitions': int(
    'static',
    50,
    'Number of partitions of __transaction_state. Applies only when the topic is created.',
    { min: 1, max: 10_000 },
  ),
  'transaction.state.log.replication.factor': int(
    'static',
    3,
    'Replication factor of __transaction_state. With fewer brokers the topic starts smaller and gains replicas as brokers join.',
    { min: 1, max: 100 },
  ),
  'transaction.max.timeout.ms': int(
    'static',
    900_000,
    'Maximum transaction timeout that a producer may request, in ms.',
    { min: 1, max: 2_147_483_647 },
  ),
  'transactional.id.expiration.ms': int(
    'static',
    604_800_000,
    'Time after which an idle transactional ID expires, in ms. The check runs a hundred times in this period.',
    { min: 1, max: 2_147_483_647 },
  ),
} as const
