/**
 * Explains the past of a topic, a broker, a group …: what happened lately, and why. Topics, brokers and the
 * controller are explained by any broker from the metadata log; groups and transactions by their coordinator,
 * which remembers what its log does not say.
 */
import { list, optional, shape, text, type Value, whole, word } from './shape.ts'

/** The kinds of things whose past can be explained. */
const explainedTypes = ['topic', 'broker', 'controller', 'group', 'transaction'] as const

/** One thing that happened. */
export const pastEvent = shape({
  atMs: whole,
  /** Without a full stop, as `broker 3 leads orders-0 instead of broker 2`. */
  what: text,
  /** Absent when nobody can say. */
  why: optional(text),
})
export type PastEvent = Value<typeof pastEvent>

export const explain = {
  /** The thing to explain. */
  request: shape({
    type: word(explainedTypes),
    /** A topic name, group ID, broker ID or transactional ID; '' for the controller. */
    name: text,
  }),
  /** The newest events, in order; none for a topic or broker that neither exists nor appears in the retained metadata log. */
  response: shape({ events: list(pastEvent) }),
}
/**
 * The topic, broker or other subject whose history is requested.
 *
 * @interface
 */
export type ExplainRequest = Value<typeof explain.request>
export type ExplainResponse = Value<typeof explain.response>
