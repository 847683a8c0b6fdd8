/** The clock readings that travel with the fetches of the metadata log. `cluster/clock/core` decides the cluster time from them. */
import { flag, integer, list, nodeId, optional, shape, type Value } from './shape.ts'

/** A replica's clocks when it sends a fetch. Times are in ms since the Unix epoch. */
export const clockReport = shape({
  /** The node whose host this replica runs on (`broker.host.id`). The processes of one host count as one clock. */
  machine: nodeId,
  /** The host's time, in ms since the Unix epoch. */
  hostMs: integer,
  /** The cluster time, if the replica knows it. */
  agreedMs: optional(integer),
  /** `sentAtMs` of the previous response, by which the leader recognizes a delayed report. */
  echoMs: optional(integer),
})

const clockVerdict = shape({
  /** The cluster time, in ms since the Unix epoch. Without agreement, the latest time that may be right. */
  timeMs: integer,
  /** False if no majority of the clocks agrees. */
  isAgreed: flag,
  /** The hosts whose clocks are too far from `timeMs`. Without agreement, all hosts. */
  skews: list(
    shape({
      /** The node that runs on the host. */
      machine: nodeId,
      /** Negative if the clock is behind. */
      aheadMs: integer,
    }),
  ),
})
export type ClockVerdict = Value<typeof clockVerdict>

/** The leader's clocks when it responds. */
export const clockResponse = shape({
  /** On the leader's monotonic clock. */
  sentAtMs: integer,
  /** Absent until the leader has compared two clocks. */
  verdict: optional(clockVerdict),
})
