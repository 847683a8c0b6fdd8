/**
 * The health of a broker's background duties: the list of duties and of the conditions in which each fails, and the
 * operation that reports them. `cluster/health/core` decides the conditions.
 */
import { count, flag, list, optional, shape, text, type Value } from './shape.ts'
import { needsCluster, mayDescribe, requireResponse } from './guards.ts'
import { defineOperation } from './operation.ts'

/**
 * Every duty, by the name of its `sluice doctor` check, with every way in which it can fail. A test provokes each one,
 * and expects a finding, a banner in the console and an alert.
 */
export const dutyConditions = {
  backups: ['missing', 'unknown', 'stale', 'failing', 'corrupt', 'empty', 'partial'],
  'object-store': ['failing', 'behind'],
  restores: ['unfinished'],
  erasure: ['overdue'],
  mirrors: ['stopped', 'waiting', 'offline', 'behind', 'partial'],
  schedules: ['blocked', 'dead-lettered', 'skipped', 'offline', 'late'],
  queues: [
    'lookahead-full',
    'lookahead-paused',
    'past-retention',
    'retention-blocked',
    'near-size-limit',
  ],
  tables: ['failing', 'paused', 'offline', 'behind'],
  replication: ['diverged', 'corrupt', 'lost'],
  clocks: ['skewed', 'unconfirmed'],
  'disk-io': ['hung'],
} as const

export type Duty = keyof typeof dutyConditions
export type DutyCondition<D extends Duty> = (typeof dutyConditions)[D][number]

const healthProblem = shape({
  /** A condition of the duty. A newer release may report others. */
  condition: text,
  /** The affected topics that the caller may describe. */
  topics: list(text),
  /** The cause, if one is known. */
  detail: optional(text),
  /** The age, lag or delay that the condition refers to. */
  durationMs: optional(count),
})
/**
 * One way in which a background duty fails.
 *
 * @interface
 */
export type HealthProblem = Value<typeof healthProblem>

const dutyHealth = shape({
  /** `backups`, `object-store`, `restores`, `mirrors`, `schedules`, `queues`, `tables` or `clocks`. */
  duty: text,
  /** Empty if the duty works on this broker. */
  problems: list(healthProblem),
})
/**
 * A background duty that is in use on a broker.
 *
 * @interface
 */
export type DutyHealth = Value<typeof dutyHealth>

const restorePointSummary = shape({
  /** Time since the restore point was taken. */
  ageMs: count,
  /** Topics in the restore point. */
  topicCount: count,
  /** Topics that the cluster had and the restore point lacks. */
  omittedTopicCount: count,
  /** The cluster had users, and their credentials were left out for lack of a key. */
  lacksCredentials: flag,
})
/**
 * The newest restore point of a cluster.
 *
 * @interface
 */
export type RestorePointSummary = Value<typeof restorePointSummary>

const handshakeProblem = shape({
  /** The node that has the problem. A broker also reports those of dedicated controllers. */
  nodeId: count,
  /** The node to which a new connection fails. Absent if the node has rejected a change of its certificates. */
  peerId: optional(count),
  /** The cause and its remedy. */
  reason: text,
})
/**
 * A problem with the certificates or credentials of a node, which open connections may still hide.
 *
 * @interface
 */
export type HandshakeProblem = Value<typeof handshakeProblem>

export const describeHealth = defineOperation({
  service: 'Cluster',
  handledBy: 'any-broker',
  isRead: true,
  /** Describes the receiving broker from its own state. It sends no request to the object store or a mirror's source. */
  request: shape({}),
  response: shape({
    /** The duties that are in use. */
    duties: list(dutyHealth),
    /** Only from the broker that takes the restore points. */
    restorePoint: optional(restorePointSummary),
    /** Rejected certificates, and failing handshakes between nodes. Absent if there are none. */
    handshakes: optional(
      shape({
        /** At least one problem. */
        problems: list(handshakeProblem),
      }),
    ),
    /** The corrupt ranges that the broker has repaired since it started. Absent if there are none. */
    repairedRangeCount: optional(count),
    /** The certificate of the node's listeners that expires first. Absent without TLS. */
    certificate: optional(
      shape({
        /** The name of the listener. */
        listener: text,
        /** `keystore` or `truststore`. */
        store: text,
        /** The time until it expires, or 0 if it has. */
        remainingMs: count,
      }),
    ),
  }),
  // The caller learns of every problem, but not of the names or causes that concern topics that it may not describe.
  permission: (access, request) => {
    const redacted = ({ topics, detail, ...problem }: HealthProblem): HealthProblem => {
      const visible = topics.filter((name) => mayDescribe(access, 'topic', name))
      const showsDetail = detail !== undefined && visible.length === topics.length
      return { ...problem, topics: visible, ...(showsDetail && { detail }) }
    }
    return (
      needsCluster('describe')(access) ?? {
        request,
        complete: (response) => {
          const { duties, ...rest } = requireResponse(response)
          return {
            ...rest,
            duties: duties.map(({ duty, problems }) => ({
              duty,
              problems: problems.map(redacted),
            })),
          }
        },
      }
    )
  },
})
/**
 * The state of a broker's background duties.
 *
 * @interface
 */
export type BrokerHealth = Value<typeof describeHealth.response>
