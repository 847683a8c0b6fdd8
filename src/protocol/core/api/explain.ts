/**
 * The `explain` operation, which returns the recent history of a resource with the reason for each event. Any broker
 * explains topics, brokers and the controller from the metadata log. Groups and transactions are explained by their
 * coordinator, which keeps in memory what its log does not record.
 */
import { list, optional, shape, text, type Value, integer, enumOf } from './shape.ts'
import { defineOperation } from './operation.ts'
import { clusterName } from '../security/acl.ts'

/** The resource types that have a history. */
const explainedTypes = ['topic', 'broker', 'controller', 'group', 'transaction'] as const

/** One event in a resource's history. */
export const pastEvent = shape({
  /** The time of the event, in ms since the Unix epoch. */
  atMs: integer,
  /** What happened, without a final period. For example: `broker 3 leads orders-0 instead of broker 2`. */
  what: text,
  /** The reason, if it is known. */
  why: optional(text),
})
export type PastEvent = Value<typeof pastEvent>

export const explain = defineOperation({
  service: 'Cluster',
  handledBy: 'any-broker',
  isRead: true,
  request: shape({
    /** The kind of subject that `name` identifies. */
    type: enumOf(explainedTypes),
    /** A topic name, group ID, broker ID or transactional ID; '' for the controller. */
    name: text,
    /** The client for which a node forwards the request. Ignored unless the caller may act as a node. */
    onBehalfOf: optional(
      shape({
        principal: text,
        /** The client's address. */
        peer: text,
      }),
    ),
  }),
  /**
   * The most recent events, in order. Empty for a topic or broker that neither exists nor appears in the retained
   * metadata log.
   */
  response: shape({ events: list(pastEvent) }),
  // Reading the history of a resource requires Describe on that resource.
  permission: (access, { type, name }) => {
    if (type === 'topic' || type === 'group') return access.denial('describe', { type, name })
    const resource =
      type === 'transaction'
        ? ({ type: 'transactional-id', name } as const)
        : ({ type: 'cluster', name: clusterName } as const)
    return access.denial('describe', resource)
  },
})
/**
 * The topic, broker or other subject whose history is requested.
 *
 * @interface
 */
export type ExplainRequest = Omit<Value<typeof explain.request>, 'onBehalfOf'>
export type ExplainResponse = Value<typeof explain.response>
