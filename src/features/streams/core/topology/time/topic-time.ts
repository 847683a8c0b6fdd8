/**
 * Sources that read one topic with different `timestamp` functions measure different times. The _primary_ time has the
 * topic's name and orders a task's inputs. Each other one has a separate watermark.
 */
import { type GraphNode } from '../graph.ts'
import { type BytesRecord } from '../record.ts'
import { TimeGraph } from './time-graph.ts'

export interface TopicTime {
  /** Takes the place of a topic name in clocks and domains. */
  readonly name: string
  readonly topic: string
  /** The position among the topic's times, which may differ in another version of the topology. */
  readonly number: number
  readonly sources: readonly GraphNode[]
  /** The user's function behind `timeOf`. */
  readonly timestamp: unknown
  /** Undefined for the record timestamp. */
  readonly timeOf: ((record: BytesRecord) => number) | undefined
}

/**
 * Returns the times of a topic by number, beginning with the primary one. That is the last function among the sources
 * whose records meet another topic, if any do: only they need the order of the inputs.
 */
export function topicTimes(nodes: readonly GraphNode[], topic: string): readonly TopicTime[] {
  const all = nodes.flatMap((node) =>
    node.role.type === 'source' && node.role.topic === topic ? { node, ...node.role } : [],
  )
  const graph = new TimeGraph(nodes)
  const meeting = new Set(all.length > 1 ? nodes.flatMap((node) => graph.meetingAt(node)) : [])
  const joined = all.filter(({ node }) => meeting.has(node))
  const primary = (joined.length > 0 ? joined : all).findLast(
    ({ timeOf }) => timeOf !== undefined,
  )?.timestamp
  const functions = new Set([primary, ...all.map(({ timestamp }) => timestamp)])
  return Array.from(functions, (timestamp, number) => {
    const own = all.filter((source) => source.timestamp === timestamp)
    const sources = own.map(({ node }) => node)
    const name = number === 0 ? topic : `${topic} ${number}`
    return { name, topic, number, sources, timestamp, timeOf: own.at(-1)?.timeOf }
  })
}
